package instance

import (
	"context"
	"os"
	"strconv"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/internal/pg/sqlresult"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/session"
)

// TestSlowSlotWork: the creation of a logical slot waits for a transaction, for longer than its
// order and any statement timeout. Other slots are made meanwhile, and errors name their slots.
func TestSlowSlotWork(t *testing.T) {
	cfg := testConfig(t, needServer(t), "a")
	cfg.Settings.Controlled["wal_level"], cfg.Settings.Parameters["statement_timeout"] = "logical", "1s"
	n := newPrimary(t, cfg)
	open, err := n.localConn.Connect(t.Context(), session.NoTimeout)
	if err != nil {
		t.Fatal(err)
	}
	defer sqlresult.Close(open)
	if err := open.Exec(t.Context(), "BEGIN; SELECT txid_current()"); err != nil {
		t.Fatal(err)
	}
	order := postgres.SlotOrder{
		Named: []postgres.NamedSlot{{Name: "cdc", Database: "postgres", Plugin: "test_decoding"}},
	}
	waits := func(age string) func(postgres.Observation) bool {
		return func(postgres.Observation) bool {
			return n.sql("SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'transactionid'"+
				" AND now() - query_start > '"+age+"'") == "1"
		}
	}
	start := func() {
		t.Helper()
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		done := make(chan error, 1)
		go func() { done <- n.KeepSlots(ctx, order) }()
		n.eventually("the creation to wait", waits("0s"))
		cancel()
		if err := <-done; err != nil {
			t.Fatal(err)
		}
	}
	start()
	n.slots.Interrupt()
	n.eventually("the interrupted creation to end", func(o postgres.Observation) bool {
		return o.SQL != nil && o.SQL.Slot("cdc") == nil
	})
	start()
	order.Members = []string{"b"}
	order.Named = append(order.Named, postgres.NamedSlot{Name: "bad", Database: "postgres", Plugin: "absent"})
	if err := n.KeepSlots(t.Context(), order); err == nil || !strings.Contains(err.Error(), "create slot bad") {
		t.Errorf("a slot without its plugin: %v", err)
	}
	if n.sql("SELECT count(*) FROM pg_replication_slots WHERE slot_name = 'b'") != "1" {
		t.Error("the slot of a member waits for a logical one")
	}
	n.eventually("the creation to outlast the timeout of short statements", waits("2.2s"))
	if err := open.Exec(t.Context(), "COMMIT"); err != nil {
		t.Fatal(err)
	}
	n.eventually("the slot", func(o postgres.Observation) bool {
		return o.SQL != nil && o.SQL.Slot("cdc") != nil && o.SQL.Slot("cdc").Named
	})

	n.sql("SELECT pg_create_physical_replication_slot('theirs')")
	if err := n.KeepSlots(t.Context(), postgres.SlotOrder{Adopt: []string{"theirs"}}); err != nil {
		t.Fatal(err)
	}
	n.slots.Load()
	if _, ours := n.slots.CreatedHere("theirs"); !ours {
		t.Error("after a restart of the agent an adopted slot is not ours")
	}
}

// TestSlotWorkIsBounded: many logical slots wait for a transaction with few connections, and all of
// them are created afterwards without another order.
func TestSlotWorkIsBounded(t *testing.T) {
	cfg := testConfig(t, needServer(t), "a")
	cfg.Settings.Controlled["wal_level"], cfg.Settings.Controlled["max_replication_slots"] = "logical", "20"
	cfg.Settings.Controlled["max_connections"] = "12" // too few for a connection for each slot
	n := newPrimary(t, cfg)
	open := n.keptSession()
	open("BEGIN; SELECT txid_current()")
	var order postgres.SlotOrder
	for i := range 16 {
		order.Named = append(order.Named,
			postgres.NamedSlot{Name: "cdc" + strconv.Itoa(i), Database: "postgres", Plugin: "test_decoding"})
	}
	const waiting = "SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'transactionid'"
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	done := make(chan error, 1)
	go func() { done <- n.KeepSlots(ctx, order) }()
	n.awaitResult(waiting, "1")
	cancel()
	n.must(<-done)
	n.awaitResult(waiting, "4")
	open("COMMIT")
	n.awaitResult("SELECT count(confirmed_flush_lsn) FROM pg_replication_slots", "16")
}

// TestStandbySlots: the agent's synchronized_standby_slots survives its restart, yields to a user's
// value, and does not hold up a stop while a consumer waits for a standby that is silent.
//
//evidence:consumers
//tier:core
func TestStandbySlots(t *testing.T) {
	cfg := testConfig(t, needServer(t), "a")
	cfg.Settings.Controlled["wal_level"], cfg.Settings.Parameters["wal_sender_timeout"] = "logical", "0"
	cfg.Settings.HBA = append(cfg.Settings.HBA, "local replication all trust")
	n := newPrimary(t, cfg)
	n.sql("SELECT pg_create_physical_replication_slot(name, true) FROM unnest('{b,own}'::name[]) name")
	check := func(when, value string, keep bool, want string) {
		t.Helper()
		s := n.settings()
		s.StandbySlots, s.KeepStandbySlots = value, keep
		n.configure(s)
		if got := n.sql("SELECT coalesce(current_setting('synchronized_standby_slots', true), '')"); got != want {
			t.Errorf("%s: the server has %q, want %q", when, got, want)
		}
		if got := n.observe().SQL.NoStandbySlots; got != (want == "" && n.data.Major() >= 17) {
			t.Errorf("%s: NoStandbySlots is %t with the list %q", when, got, want)
		}
	}
	if n.data.Major() < 17 {
		check("before 17", "b", false, "")
		n.restart() // an unknown setting would keep it from starting
		return
	}
	check("without a standby", "", false, "")
	check("at first", "b", false, "b")
	check("while it is unknown", "", true, "b")
	base := n.conf.Path(".base.conf")
	original, err := os.ReadFile(base)
	write := func(extra string) {
		if err != nil || os.WriteFile(base, append(original, extra...), 0o600) != nil {
			t.Fatalf("cannot change %s: %v", base, err)
		}
		n.ReloadNext()
	}
	write("synchronized_standby_slots = 'own'\n")
	check("with a value of the user", "b", false, "own")
	write("")
	check("without it", "b", false, "b")

	n.sql("SELECT pg_create_logical_replication_slot('cdc', 'test_decoding', failover => true)")
	login := []string{
		"-h", cfg.Settings.Parameters["unix_socket_directories"],
		"-p", strconv.Itoa(cfg.Port),
		"-U", "postgres",
	}
	standby := startReplicationClient(
		t, n, "pg_receivewal", append(login, "-D", t.TempDir(), "-S", "b", "--synchronous"), "b",
	)
	startReplicationClient(
		t, n, "pg_recvlogical", append(login, "-d", "postgres", "-S", "cdc", "--start", "-n", "-f", os.DevNull),
		"cdc",
	)
	if err := standby.Process.Signal(unix.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	n.sql("CREATE TABLE public.t AS SELECT 1 AS x")
	n.eventually("the consumer to wait", func(postgres.Observation) bool {
		return n.sql("SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'WaitForStandbyConfirmation'") == "1"
	})
	stop := postgres.Task{
		Kind:      postgres.TaskStop,
		Stop:      postgres.StopFast,
		Receivers: []string{"b"},
		Patience:  session.ShortTimeout,
	}
	if out := n.mustRun(stop); !out.Clean {
		t.Errorf("outcome %+v, want an orderly end", out)
	}
}
