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
		{Name: "slots", About: "a physical and a logical slot that the agent makes", apply: applyOwnSlots},
		{Name: "slots-adopted", About: "such slots, made by hand and then named in slots", apply: applyAdoptedSlots},
		{
			Name:     "receivewal",
			About:    "pg_receivewal with a permanent slot",
			excludes: needsPrimary,
			apply:    applyReceiveWAL,
		},
		{
			Name:     "subscriber",
			About:    "a server with a logical subscription",
			excludes: needsPrimary,
			apply:    applySubscriber,
		},
	}
}

func physicalSlot() map[string]any { return map[string]any{"type": "physical"} }

func logicalSlot(plugin string) map[string]any {
	return map[string]any{"type": "logical", "database": "postgres", "plugin": plugin}
}

func applyOwnSlots(s *setup) {
	s.set("slots.own_physical", physicalSlot())
	s.consumePhysical("own_physical")
	if s.source == nil { // a standby cluster has no logical slots
		s.set("slots.own_logical", logicalSlot("test_decoding"))
		s.consumeLogical("own_logical")
	}
}

func applyAdoptedSlots(s *setup) {
	// Patroni drops a slot that it does not know.
	s.set("ignore_slots", []any{map[string]any{"name": "adopted_physical"}, map[string]any{"name": "adopted_logical"}})
	statements := []string{"select pg_create_physical_replication_slot('adopted_physical', true)"}
	slots := map[string]any{"adopted_physical": physicalSlot()}
	if s.source == nil {
		statements = append(statements, "select pg_create_logical_replication_slot('adopted_logical', 'test_decoding')")
		slots["adopted_logical"] = logicalSlot("test_decoding")
	}
	s.atStart(func(ctx context.Context) error {
		if err := s.turn.leader.exec(ctx, statements...); err != nil {
			return err
		}
		return s.patch(ctx, map[string]any{"slots": slots, "ignore_slots": nil})
	})
	s.consumePhysical("adopted_physical")
	if s.source == nil {
		s.consumeLogical("adopted_logical")
	}
}

// patch changes the settings of the running cluster.
func (s *setup) patch(ctx context.Context, change map[string]any) error {
	text, err := json.Marshal(change)
	if err != nil {
		return err
	}
	m := s.turn.leader
	file, err := m.WriteFile("change.json", string(text))
	if err != nil {
		return err
	}
	_, err = m.ctl(ctx, "edit-config", "--apply", file, "--force")
	return err
}

func (s *setup) consumePhysical(slot string) {
	s.checkPhysicalSlot(slot, func(ctx context.Context) error {
		_, err := s.turn.leader.queryValue(ctx, `select pg_replication_slot_advance(slot_name, '%[2]s')
			from pg_replication_slots where slot_name = '%[1]s' and restart_lsn < '%[2]s'`, slot, s.turn.targetLSN)
		return err
	})
}

func (s *setup) consumeLogical(slot string) {
	s.checkLogicalSlot(slot, func(ctx context.Context) error {
		_, err := s.turn.leader.queryValue(ctx,
			"select count(*) from pg_logical_slot_get_changes('%s', null, null)", slot)
		return err
	})
}

func (s *setup) checkLogicalSlot(slot string, consume step) {
	s.setParameter("wal_level", "logical")
	s.atStart(func(ctx context.Context) error { return s.awaitSlot(ctx, slot) })
	moves := s.slotMoves(slot, "confirmed_flush_lsn", consume)
	s.check(Healed, "the slot "+slot+" to move", func(ctx context.Context) error {
		err := moves(ctx)
		if err == nil {
			return nil
		}
		// A copy begins at a record of the running transactions, which comes only every 15 s.
		if s.postgres.Major >= 16 {
			return errors.Join(err, s.turn.leader.exec(ctx, "select pg_log_standby_snapshot()"))
		}
		return errors.Join(err, s.turn.leader.exec(ctx, "checkpoint"))
	})
	// A standby without the slot gets its file, which PostgreSQL reads only when it starts.
	s.allowRestarts(func(m *member) int {
		if m.mayLead() && (s.turn.number == 1 || m == s.turn.cloned || s.turn.lostHost != nil) {
			return 1
		}
		return 0
	})
}

func (s *setup) awaitSlot(ctx context.Context, slot string) error {
	return s.await(ctx, "the slot "+slot, func(ctx context.Context) error {
		return s.turn.leader.expectValue(ctx, "1", `select count(*) from pg_replication_slots
			where slot_name = '%s' and (slot_type = 'physical' or confirmed_flush_lsn is not null)`, slot)
	})
}

func (s *setup) checkPhysicalSlot(slot string, consume step) {
	s.check(Healed, "the slot "+slot+" to move", s.slotMoves(slot, "restart_lsn", consume))
}

// slotMoves demands that the slot reaches the mark on each member that may lead. consume may be
// nil.
func (s *setup) slotMoves(slot, position string, consume step) step {
	return func(ctx context.Context) error {
		if err := runSteps(ctx, consume); err != nil {
			return err
		}
		for _, m := range s.members {
			if !m.mayLead() {
				continue
			}
			at, err := m.queryValue(ctx,
				`select case when %[1]s >= '%[2]s' then 'moved' else format('at %%s', %[1]s) end
				from pg_replication_slots where slot_name = '%[3]s' and not temporary`,
				position, s.turn.targetLSN, slot)
			switch {
			case err != nil:
				return err
			case at == "":
				return fmt.Errorf("%s does not have it", m.Name)
			case at != "moved":
				return fmt.Errorf("on %s it is %s, before %s", m.Name, at, s.turn.targetLSN)
			}
		}
		return nil
	}
}

// slowConsumerWarning is logged when a consumer delays a stop by half a second (guarantee C15).
const slowConsumerWarning = "event=consumer-ended"

// consumerDSN finds the primary among all members, and gives up a host that has vanished.
func (s *setup) consumerDSN() string {
	var hosts, ports []string
	for _, m := range s.members {
		hosts, ports = append(hosts, m.Host), append(ports, strconv.Itoa(m.PGPort))
	}
	return fmt.Sprintf("host=%s port=%s user=postgres password=%s target_session_attrs=primary "+
		"connect_timeout=2 tcp_user_timeout=5000 %s",
		strings.Join(hosts, ","), strings.Join(ports, ","), testcluster.SuperuserPassword, s.loginOptions)
}

func applyReceiveWAL(s *setup) {
	const slot = "receivewal"
	s.set("slots."+slot, physicalSlot())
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
		log, ended, err = s.Spawn("receivewal", s.PGBin+"/pg_receivewal", "--dbname", s.consumerDSN(),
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
