package instance

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/tanist-ha/tanist/postgres"
)

// TestPositionAfterRestart restarts a standby that has flushed more than it has replayed.
// PostgreSQL then reports no receive position, and the replay position must not be taken for the
// end of its WAL.
//
//evidence:c6
//tier:newest
func TestPositionAfterRestart(t *testing.T) {
	a := newPrimary(t, testConfig(t, needServer(t), "a"))
	b := standbyOf(t, a, "b")
	s := b.settings()
	s.RecoveryConf = map[string]string{"recovery_min_apply_delay": "1h"}
	b.configure(s)
	b.sql("SELECT pg_wal_replay_pause()")
	b.eventually("the pause", func(postgres.Observation) bool {
		return b.sql("SELECT pg_get_wal_replay_pause_state()") == "paused"
	})
	a.sql("CREATE TABLE public.t (i int)")
	a.sql("SELECT pg_switch_wal()")
	a.sql("SELECT pg_logical_emit_message(false, 'long', repeat('x', 17 << 20))") // it spans two segments
	a.sql("INSERT INTO public.t SELECT generate_series(1, 2000)")
	a.mustRun(postgres.Task{Kind: postgres.TaskStop})
	want := a.observe().Control.CheckpointEnd
	b.eventually("all WAL", func(o postgres.Observation) bool { return o.SQL != nil && o.SQL.Received >= want })

	restart := func() {
		b.mustRun(postgres.Task{Kind: postgres.TaskStop, Stop: postgres.StopImmediate})
		b.mustRun(postgres.Task{Kind: postgres.TaskStart})
	}
	exact := func(o postgres.Observation) bool { return o.SQL != nil && !o.SQL.LowerBound }
	restart()
	f := b.eventually("an exact position", exact).SQL
	if f.Received != 0 || f.Replayed >= want || f.Position().LSN != want {
		t.Fatalf("the WAL ends at %s, and the delayed standby reports %s: %+v", want, f.Position(), f)
	}

	checkDamagedEnd(t, a, postgres.Position{Timeline: 1, LSN: f.Replayed})

	// With WAL of another timeline, only PostgreSQL knows what it will replay.
	size := b.observe().Control.WALSegmentSize
	stray, err := postgres.WALFileName(9, want, size)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(b.cfg.DataDir, "pg_wal", stray), make([]byte, size), 0o600); err != nil {
		t.Fatal(err)
	}
	restart()
	if f := b.observe().SQL; f == nil || !f.LowerBound {
		t.Fatalf("the position is not marked as a lower bound: %+v", f)
	}
	s.RecoveryConf = nil
	b.configure(s)
	if f := b.eventually("the wait for more WAL", exact).SQL; f.Position().LSN != want {
		t.Errorf("the WAL ends at %s, and the standby that waits for more reports %s", want, f.Position())
	}
}

// checkDamagedEnd changes the last record of a stopped primary as recycling and a crash do.
func checkDamagedEnd(t *testing.T, n *node, from postgres.Position) {
	t.Helper()
	c := n.observe().Control
	name, _ := postgres.WALFileName(from.Timeline, c.Checkpoint, c.WALSegmentSize)
	path := filepath.Join(n.cfg.DataDir, "pg_wal", name)
	wal, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	check := func(what string, from postgres.Position, want ...postgres.LSN) {
		mustWrite(t, path, string(wal))
		if got, err := n.data.WALEnd(t.Context(), from); !slices.Contains(want, got) || err != nil {
			t.Errorf("%s, read from %s: the WAL ends at %s (%v), want %s", what, from, got, err, want[0])
		}
	}
	start, end := int(c.Checkpoint)%len(wal), int(c.CheckpointEnd)%len(wal)
	copy(wal[end:], wal[start:end])
	check("an old record after the end", from, c.CheckpointEnd)
	check("an old record after the end", postgres.Position{Timeline: 1, LSN: c.CheckpointEnd}, c.CheckpointEnd)
	wal[end-16]++
	check("a torn record", from, c.Checkpoint, c.Checkpoint-24) // a page header may precede it
}
