//go:build linux

package setups

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
)

// slotTraits are permanent replication slots, and their consumers.
func slotTraits() []Trait {
	needsPrimary := map[string]string{"standby-cluster": "its consumer needs a primary"}
	return []Trait{
		{Name: "slots", About: "a physical and a logical slot that the agent makes", Apply: applyOwnSlots},
		{Name: "slots-adopted", About: "such slots, made by hand and then named in slots", Apply: applyAdoptedSlots},
		{
			Name:     "receivewal",
			About:    "pg_receivewal with a permanent slot",
			excludes: needsPrimary,
			Apply:    applyReceiveWAL,
		},
		{
			Name:     "subscriber",
			About:    "a server with a logical subscription",
			excludes: needsPrimary,
			Apply:    applySubscriber,
		},
	}
}

func physicalSlot() map[string]any { return map[string]any{"type": "physical"} }

func logicalSlot(plugin string) map[string]any {
	return map[string]any{"type": "logical", "database": "postgres", "plugin": plugin}
}

func applyOwnSlots(s *Setup) {
	s.Set("slots.own_physical", physicalSlot())
	s.consumePhysical("own_physical")
	if s.source == nil { // a standby cluster has no logical slots
		s.Set("slots.own_logical", logicalSlot("test_decoding"))
		s.consumeLogical("own_logical")
	}
}

func applyAdoptedSlots(s *Setup) {
	// Patroni drops a slot that it does not know.
	s.Set("ignore_slots", []any{map[string]any{"name": "adopted_physical"}, map[string]any{"name": "adopted_logical"}})
	statements := []string{"select pg_create_physical_replication_slot('adopted_physical', true)"}
	slots := map[string]any{"adopted_physical": physicalSlot()}
	if s.source == nil {
		statements = append(statements, "select pg_create_logical_replication_slot('adopted_logical', 'test_decoding')")
		slots["adopted_logical"] = logicalSlot("test_decoding")
	}
	s.atStart(func(ctx context.Context) error {
		if err := s.Turn.Leader.Execute(ctx, statements...); err != nil {
			return err
		}
		return s.Patch(ctx, map[string]any{"slots": slots, "ignore_slots": nil})
	})
	s.consumePhysical("adopted_physical")
	if s.source == nil {
		s.consumeLogical("adopted_logical")
	}
}

// Patch changes the settings of the running cluster.
func (s *Setup) Patch(ctx context.Context, change map[string]any) error {
	text, err := json.Marshal(change)
	if err != nil {
		return err
	}
	m := s.Turn.Leader
	file, err := m.WriteFile("change.json", string(text))
	if err != nil {
		return err
	}
	_, err = m.RunCtl(ctx, "edit-config", "--apply", file, "--force")
	return err
}

func (s *Setup) consumePhysical(slot string) {
	s.checkPhysicalSlot(slot, func(ctx context.Context) error {
		_, err := s.Turn.Leader.QueryValue(ctx, `select pg_replication_slot_advance(slot_name, '%[2]s')
			from pg_replication_slots where slot_name = '%[1]s' and restart_lsn < '%[2]s'`, slot, s.Turn.TargetLSN)
		return err
	})
}

func (s *Setup) consumeLogical(slot string) {
	s.checkLogicalSlot(slot, func(ctx context.Context) error {
		_, err := s.Turn.Leader.QueryValue(ctx,
			"select count(*) from pg_logical_slot_get_changes('%s', null, null)", slot)
		return err
	})
}

func (s *Setup) checkLogicalSlot(slot string, consume Step) {
	s.setParameter("wal_level", "logical")
	s.atStart(func(ctx context.Context) error { return s.awaitSlot(ctx, slot) })
	moves := s.SlotMoves(slot, "confirmed_flush_lsn", consume)
	s.check(Healed, "the slot "+slot+" to move", func(ctx context.Context) error {
		err := moves(ctx)
		if err == nil {
			return nil
		}
		// A copy begins at a record of the running transactions, which comes only every 15 s.
		if s.Postgres.Major >= 16 {
			return errors.Join(err, s.Turn.Leader.Execute(ctx, "select pg_log_standby_snapshot()"))
		}
		return errors.Join(err, s.Turn.Leader.Execute(ctx, "checkpoint"))
	})
	// A standby without the slot gets its file, which PostgreSQL reads only when it starts.
	s.allowRestarts(func(m *Member) int {
		if m.mayLead() && (s.Turn.Number == 1 || m == s.Turn.cloned || s.Turn.LostHost != nil) {
			return 1
		}
		return 0
	})
}

func (s *Setup) awaitSlot(ctx context.Context, slot string) error {
	return s.Await(ctx, "the slot "+slot, func(ctx context.Context) error {
		return s.Turn.Leader.ExpectValue(ctx, "1", `select count(*) from pg_replication_slots
			where slot_name = '%s' and (slot_type = 'physical' or confirmed_flush_lsn is not null)`, slot)
	})
}

func (s *Setup) checkPhysicalSlot(slot string, consume Step) {
	s.check(Healed, "the slot "+slot+" to move", s.SlotMoves(slot, "restart_lsn", consume))
}

// SlotMoves demands that the slot reaches the mark on each member that may lead. consume may be
// nil.
func (s *Setup) SlotMoves(slot, position string, consume Step) Step {
	return func(ctx context.Context) error {
		if err := RunSteps(ctx, consume); err != nil {
			return err
		}
		for _, m := range s.Members {
			if !m.mayLead() {
				continue
			}
			at, err := m.QueryValue(ctx,
				`select case when %[1]s >= '%[2]s' then 'moved' else format('at %%s', %[1]s) end
				from pg_replication_slots where slot_name = '%[3]s' and not temporary`,
				position, s.Turn.TargetLSN, slot)
			switch {
			case err != nil:
				return err
			case at == "":
				return fmt.Errorf("%s does not have it", m.Name)
			case at != "moved":
				return fmt.Errorf("on %s it is %s, before %s", m.Name, at, s.Turn.TargetLSN)
			}
		}
		return nil
	}
}

// slowConsumerWarning is logged when a consumer delays a stop by half a second (guarantee C15).
const slowConsumerWarning = "event=consumer-ended"

// ConsumerDSN finds the primary among all members, and gives up a host that has vanished.
func (s *Setup) ConsumerDSN() string {
	var hosts, ports []string
	for _, m := range s.Members {
		hosts, ports = append(hosts, m.Host), append(ports, strconv.Itoa(m.PGPort))
	}
	return fmt.Sprintf("host=%s port=%s user=postgres password=%s target_session_attrs=primary "+
		"connect_timeout=2 tcp_user_timeout=5000 %s",
		strings.Join(hosts, ","), strings.Join(ports, ","), testcluster.SuperuserPassword, s.loginOptions)
}

func applyReceiveWAL(s *Setup) {
	const slot = "receivewal"
	s.Set("slots."+slot, physicalSlot())
	s.allowWarning(slowConsumerWarning)
	var (
		log    string
		ended  <-chan struct{}
		starts int
	)
	start := func() error {
		starts++
		dir, err := s.MakeDir(fmt.Sprintf("received-%d", starts))
		if err != nil {
			return err
		}
		log, ended, err = s.Spawn("receivewal", s.PGBin+"/pg_receivewal", "--dbname", s.ConsumerDSN(),
			"--directory", dir, "--slot", slot, "--synchronous", "--status-interval=1")
		return err
	}
	s.atStart(func(ctx context.Context) error {
		if err := s.awaitSlot(ctx, slot); err != nil {
			return err
		}
		return start()
	})
	s.checkPhysicalSlot(slot, func(context.Context) error {
		select {
		case <-ended:
			return errors.New("pg_receivewal has exited")
		default:
		}
		// pg_receivewal cannot resume exactly where a timeline ends: the server then sends no WAL,
		// which it reports as an error without a text. The operator gives it an empty folder.
		text, err := os.ReadFile(log)
		if err == nil && strings.Contains(string(text), `command "START_REPLICATION": `+"\n") {
			return start()
		}
		return err
	})
}
