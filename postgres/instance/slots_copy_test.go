package instance

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/internal/pg/sqlresult"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/session"
)

// Transactions overlap on a busy server, so a slot's restart_lsn is a point at which some are
// running. Without the snapshot of that point, decoding on the standby starts only after them, and
// skips what is committed until then.
func TestCopyOfASlotAmongRunningTransactions(t *testing.T) {
	bin := needServer(t)
	logical := func(name string) Config {
		cfg := testConfig(t, bin, name)
		cfg.Settings.Controlled["wal_level"] = "logical"
		return cfg
	}
	a, b := newPrimary(t, logical("a")), newNode(t, logical("b"))
	a.sql("CREATE TABLE public.orders (id int)")
	a.sql("SELECT pg_create_logical_replication_slot('cdc', 'test_decoding')::text")
	b.mustRun(postgres.Task{Kind: postgres.TaskClone, Upstream: a.upstream()})

	first, second := clientOf(t, a), clientOf(t, a)
	consume := "SELECT data FROM pg_logical_slot_get_changes('cdc', NULL, NULL) WHERE data LIKE 'table%'"
	first("BEGIN")
	first("INSERT INTO public.orders VALUES (1)")
	began := a.observe().SQL.Position().LSN
	a.sql("CHECKPOINT") // it logs which transactions run
	second("BEGIN")
	second("INSERT INTO public.orders VALUES (2)")
	first("COMMIT")
	a.eventually("the slot to begin while the first transaction ran", func(o postgres.Observation) bool {
		a.sql("CHECKPOINT")
		first(consume)
		return o.SQL.Slot("cdc").RestartLSN >= began
	})

	b.mustRun(postgres.Task{Kind: postgres.TaskStart, Upstream: a.upstream(), Copy: []string{"cdc"}})
	b.awaitStreaming()
	second("COMMIT")
	end := a.mustRun(postgres.Task{Kind: postgres.TaskStop}).End
	b.eventually("the end of the WAL", func(o postgres.Observation) bool {
		return o.SQL != nil && o.SQL.Position().LSN >= end
	})
	b.mustRun(postgres.Task{Kind: postgres.TaskPromote})
	if got, want := clientOf(t, b)(consume), "table public.orders: INSERT: id[integer]:2"; got != want {
		t.Errorf("the consumer got %q, want %q", got, want)
	}
}

// clientOf opens a session, and returns a function that runs a statement in it.
func clientOf(t *testing.T, n *node) func(statement string) string {
	conn, err := n.localConn.ConnectTo(t.Context(), "postgres", session.ShortTimeout)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { sqlresult.Close(conn) })
	return func(statement string) string {
		t.Helper()
		rows, err := conn.Query(t.Context(), statement)
		if err != nil {
			t.Fatal(err)
		}
		var values []string
		for _, r := range rows {
			values = append(values, *r[0])
		}
		return strings.Join(values, "; ")
	}
}

// TestCopyOfASlotWithoutItsWAL gives a new standby the file of an older slot, as Patroni does.
func TestCopyOfASlotWithoutItsWAL(t *testing.T) {
	cfg := testConfig(t, needServer(t), "a")
	cfg.Settings.Controlled["wal_level"] = "logical"
	a := newPrimary(t, cfg)
	a.sql("SELECT pg_create_logical_replication_slot('cdc', 'test_decoding')::text")
	state, err := os.ReadFile(filepath.Join(a.cfg.DataDir, "pg_replslot", "cdc", "state"))
	if err != nil {
		t.Fatal(err)
	}
	cfg = testConfig(t, a.cfg.BinDir, "b")
	cfg.Settings.Controlled["wal_level"] = "logical"
	b := newNode(t, cfg)
	b.mustRun(postgres.Task{Kind: postgres.TaskClone, Upstream: a.upstream()})
	if err := b.slots.Install(map[string][]byte{"cdc": state}, 0); err != nil {
		t.Fatal(err)
	}
	b.mustRun(postgres.Task{Kind: postgres.TaskStart, Upstream: a.upstream()})
	sql := b.awaitStreaming().SQL
	if sql.Slot("cdc") == nil {
		t.Fatal("the standby has not loaded the copy")
	}

	advance := postgres.SlotOrder{Advance: map[string]postgres.LSN{"cdc": sql.Replayed}}
	if err := errors.Join(a.KeepSlots(t.Context(), advance), b.KeepSlots(t.Context(), advance)); err != nil {
		t.Error(err)
	}
	if s := b.observe().SQL.Slot("cdc"); s != nil {
		t.Errorf("the unusable copy is still there: %+v", s)
	}
	if a.observe().SQL.Slot("cdc") == nil {
		t.Error("the primary has lost its slot")
	}
}
