package instance

import (
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/internal/pg/sqlresult"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/session"
)

// TestKeepSlots: only the listed slots are dropped, users' slots stay, and slot ownership survives
// a restart of the agent. A slot that PostgreSQL has invalidated is recreated.
func TestKeepSlots(t *testing.T) {
	n := newPrimary(t, testConfig(t, needServer(t), "a"))
	keep := func(want, drop []string) {
		t.Helper()
		if err := n.KeepSlots(t.Context(), postgres.SlotOrder{Members: want, Drop: drop}); err != nil {
			t.Fatal(err)
		}
	}
	keep([]string{"b", "c"}, nil)
	n.sql("SELECT pg_create_physical_replication_slot('barman', true)")
	keep([]string{"b"}, []string{"c", "never_there"})
	slots := func() map[string]postgres.Slot {
		m := map[string]postgres.Slot{}
		for _, s := range n.observe().SQL.Slots {
			m[s.Name] = s
		}
		return m
	}
	if s := slots(); len(s) != 2 || !s["b"].Ours || s["barman"].Ours || s["b"].WALStatus != "reserved" {
		t.Errorf("slots %+v", s)
	}
	n.slots.Load()
	if !slots()["b"].Ours {
		t.Error("after a restart of the agent, nobody knows who made the slot")
	}

	n.sql("ALTER SYSTEM SET max_slot_wal_keep_size = '1MB'")
	n.sql("ALTER SYSTEM SET wal_keep_size = 0")
	n.sql("SELECT pg_reload_conf()")
	n.eventually("the limit of what the slot may keep, and the room on the disk", func(o postgres.Observation) bool {
		return o.SQL != nil && o.SQL.Slot("b").Left != nil && o.LogRoom != nil && *o.LogRoom > 0
	})
	n.eventually("the slot to be invalidated", func(postgres.Observation) bool {
		n.sql("SELECT pg_logical_emit_message(false, 'x', 'x'), pg_switch_wal()")
		n.sql("CHECKPOINT")
		return slots()["b"].Lost()
	})
	keep([]string{"b"}, []string{"b"})
	if s := slots(); s["b"].WALStatus != "reserved" || !s["barman"].Lost() {
		t.Errorf("slots %+v", s)
	}
}

// TestNamedSlots: a client that archives WAL through a configured slot continues at the same
// position on the next primary. Until then the standby's slot releases WAL in step with the
// primary's.
func TestNamedSlots(t *testing.T) {
	a := newPrimary(t, testConfig(t, needServer(t), "a"))
	b := newNode(t, testConfig(t, a.cfg.BinDir, "b"))
	up := a.upstream()
	b.mustRun(postgres.Task{Kind: postgres.TaskClone, Upstream: up})
	b.mustRun(postgres.Task{Kind: postgres.TaskStart, Upstream: up})
	b.awaitStreaming()
	a.sql("SELECT pg_create_physical_replication_slot('theirs')")
	order := postgres.SlotOrder{Named: []postgres.NamedSlot{{Name: "archive"}, {Name: "theirs"}}}
	keep := func(n *node, o postgres.SlotOrder) {
		t.Helper()
		if err := n.KeepSlots(t.Context(), o); err != nil {
			t.Fatal(err)
		}
	}
	slot := func(n *node, name string) (found postgres.Slot) {
		for _, s := range n.observe().SQL.Slots {
			if s.Name == name {
				found = s
			}
		}
		return found
	}
	keep(a, order)
	keep(b, order)
	if !slot(a, "archive").Named || slot(a, "theirs").Named || !slot(b, "theirs").Named {
		t.Errorf("who made the slots: on a %+v, on b %+v", a.observe().SQL.Slots, b.observe().SQL.Slots)
	}

	archive := t.TempDir()
	receive := func(from *node) {
		t.Helper()
		end := from.sql("SELECT pg_switch_wal()")
		cmd := exec.CommandContext(t.Context(), filepath.Join(from.cfg.BinDir, "pg_receivewal"),
			"-D", archive, "--slot=archive", "--no-loop", "--endpos="+end,
			"-h", "127.0.0.1", "-p", strconv.Itoa(from.cfg.Port), "-U", "replicator", "-w")
		cmd.Env = append(cmd.Environ(), "PGPASSWORD="+from.cfg.Replication.Password)
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("pg_receivewal: %v: %s", err, out)
		}
	}
	before := slot(b, "archive").RestartLSN
	// pg_receivewal 14 does not query the slot's position. It continues from the files that it has.
	mustWrite(t, filepath.Join(archive, a.sql("SELECT pg_walfile_name(pg_current_wal_lsn())")+".partial"), "")
	for range 3 {
		a.sql("SELECT pg_logical_emit_message(false, 'x', 'x')")
		receive(a)
	}
	reached := slot(a, "archive").RestartLSN
	b.eventually("the WAL", func(o postgres.Observation) bool { return o.SQL != nil && o.SQL.Replayed >= reached })
	order.Advance = map[string]postgres.LSN{"archive": reached}
	order.Free = []string{"archive"}
	keep(b, order)
	if s := slot(b, "archive"); s.RestartLSN != reached || reached <= before {
		t.Errorf("the slot of the standby went from %s to %s, that of the primary to %s", before, s.RestartLSN, reached)
	}
	order.Advance["archive"], order.Free = before, nil
	keep(b, order) // a slot never goes back

	a.sql("SELECT pg_logical_emit_message(false, 'x', 'x'), pg_switch_wal()")
	end := a.mustRun(postgres.Task{Kind: postgres.TaskStop}).End
	b.eventually("the end of the WAL", func(o postgres.Observation) bool {
		return o.SQL != nil && o.SQL.Position().LSN >= end
	})
	b.mustRun(postgres.Task{Kind: postgres.TaskPromote})
	receive(b)

	keep(b, postgres.SlotOrder{Drop: []string{"archive"}})
	b.sql("SELECT pg_create_physical_replication_slot('archive')")
	keep(b, postgres.SlotOrder{})
	if slot(b, "archive").Named {
		t.Error("a slot that somebody else has made under the name of one that was dropped counts as made here")
	}
}

// TestLogicalSlots: a configured slot is created in its database. A standby copies it at its start
// and advances it with the consumer. After a promotion the consumer continues there and gets each
// change exactly once. The old primary keeps its slot while the new one has none.
func TestLogicalSlots(t *testing.T) {
	cfg := testConfig(t, needServer(t), "a")
	cfg.Settings.Controlled["wal_level"], cfg.Settings.SyncSlots = "logical", true
	a := newPrimary(t, cfg)
	a.sql("CREATE DATABASE app")
	cdc := postgres.NamedSlot{Name: "cdc", Database: "app", Plugin: "test_decoding"}
	keep := func(n *node, o postgres.SlotOrder) {
		t.Helper()
		if err := n.KeepSlots(t.Context(), o); err != nil {
			t.Fatal(err)
		}
	}
	app := func(n *node, query string) (answers []string) {
		t.Helper()
		conn, err := n.localConn.ConnectTo(t.Context(), "app", session.ShortTimeout)
		if err != nil {
			t.Fatal(err)
		}
		defer sqlresult.Close(conn)
		rows, err := conn.Query(t.Context(), query)
		if err != nil {
			t.Fatal(err)
		}
		for _, r := range rows {
			answers = append(answers, *r[0])
		}
		return answers
	}
	consumed := func(n *node, want string) {
		t.Helper()
		got := strings.Join(
			app(n, "SELECT data FROM pg_logical_slot_get_changes('cdc', NULL, NULL) WHERE data LIKE 'table%'"),
			"; ",
		)
		if got != want {
			t.Errorf("the consumer got %q on %s, want %q", got, n.cfg.Name, want)
		}
	}
	keep(a, postgres.SlotOrder{Named: []postgres.NamedSlot{cdc}})
	made := a.observe().SQL.Slot("cdc")
	if made == nil || !made.Named || made.Physical || made.Database != "app" ||
		made.Plugin != "test_decoding" || made.Confirmed == 0 {
		t.Fatalf("slot %+v", made)
	}
	app(a, "CREATE TABLE public.orders AS SELECT 1 AS id")
	consumed(a, "table public.orders: INSERT: id[integer]:1")
	if a.data.Major() >= 17 {
		// PostgreSQL copies ours itself (TestSlots of package e2e),
		// but not one that Patroni has made
		app(a, "SELECT pg_drop_replication_slot('cdc')::text")
		app(a, "SELECT pg_create_logical_replication_slot('cdc', 'test_decoding')::text")
		keep(a, postgres.SlotOrder{Adopt: []string{"cdc"}})
	}

	cfg = testConfig(t, a.cfg.BinDir, "b")
	cfg.Settings.Controlled["wal_level"], cfg.Settings.SyncSlots = "logical", true
	b := newNode(t, cfg)
	up := a.upstream()
	b.mustRun(postgres.Task{Kind: postgres.TaskClone, Upstream: up})
	start := postgres.Task{Kind: postgres.TaskStart, Upstream: up, Copy: []string{"cdc", "never_there"}}
	b.mustRun(start)
	if s := b.awaitStreaming().SQL.Slot("cdc"); s != nil {
		t.Errorf("the log of a new copy does not reach back to what the consumer needs, and there is %+v", s)
	}
	b.mustRun(postgres.Task{Kind: postgres.TaskStop})
	a.sql("SELECT pg_switch_wal()")
	app(a, "CREATE TABLE public.later ()")
	begin := a.observe().SQL.Position().LSN
	a.eventually("the consumer to reach a segment that the standby has yet to get", func(o postgres.Observation) bool {
		a.sql("CHECKPOINT") // it logs which transactions are running
		consumed(a, "")
		return o.SQL.Slot("cdc").RestartLSN > begin
	})
	b.mustRun(start)
	if b.awaitStreaming().SQL.Slot("cdc") == nil {
		t.Fatal("the slot was not copied")
	}
	app(a, "INSERT INTO public.orders VALUES (2)")
	consumed(a, "table public.orders: INSERT: id[integer]:2")
	reached := a.observe().SQL.Slot("cdc").Confirmed
	b.eventually("the WAL", func(o postgres.Observation) bool { return o.SQL != nil && o.SQL.Replayed >= reached })
	keep(b, postgres.SlotOrder{Advance: map[string]postgres.LSN{"cdc": reached}})
	if s := b.observe().SQL.Slot("cdc"); s == nil || !s.Named || s.Confirmed < reached {
		t.Fatalf("the copy is %+v, and the consumer has come to %s", s, reached)
	}

	app(a, "INSERT INTO public.orders VALUES (3)")
	end := a.mustRun(postgres.Task{Kind: postgres.TaskStop}).End
	b.eventually("the end of the WAL", func(o postgres.Observation) bool {
		return o.SQL != nil && o.SQL.Position().LSN >= end
	})
	b.mustRun(postgres.Task{Kind: postgres.TaskPromote})
	consumed(b, "table public.orders: INSERT: id[integer]:3")
	keep(b, postgres.SlotOrder{Drop: []string{"cdc"}})
	a.mustRun(postgres.Task{Kind: postgres.TaskStart, Upstream: b.upstream(), Copy: []string{"cdc"}})
	if s := a.observe().SQL.Slot("cdc"); s == nil {
		t.Error("the old primary has dropped the only slot")
	}
}
