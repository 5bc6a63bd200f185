package instance

import (
	"os"
	"testing"

	"github.com/tanist-ha/tanist/postgres"
)

// TestStrayHistory starts a standby that has the history file of another branch. PostgreSQL would
// not find its checkpoint, and would request it from the upstream forever.
func TestStrayHistory(t *testing.T) {
	a := newPrimary(t, testConfig(t, needServer(t), "a"))
	b := standbyOf(t, a, "b")
	if err := a.Kill("the host is lost"); err != nil {
		t.Fatal(err)
	}
	b.mustRun(postgres.Task{Kind: postgres.TaskPromote, Timeline: 2})
	b.mustRun(postgres.Task{Kind: postgres.TaskStop})
	mustWrite(t, b.data.HistoryPath(3), "1\t0/1000000\tbranched before\n")
	_, err := b.tryRun(postgres.Task{Kind: postgres.TaskStart, Upstream: a.upstream()})
	wantError(t, err, "timeline 3 is not a child of this server's history", "must be reinitialized")
	control, err := b.data.ReadControl(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	base := b.conf.Path(".base.conf")
	own, err := os.ReadFile(base)
	if err != nil {
		t.Fatal(err)
	}
	mustWrite(t, base, string(own)+"\nrestore_command = 'cp /an/archive/%f %p'\n")
	if err := b.data.CheckTargetTimeline(control, func() bool { return b.conf.MayRestore(t.Context()) }); err != nil {
		t.Errorf("with an archive that the operator has named in a file of his own: %v", err)
	}
	mustWrite(t, base, string(own))
	// A timeline that has left the server's own is no obstacle, before its checkpoint or after it.
	for _, fork := range []string{"0/1000060", "F/0"} {
		mustWrite(t, b.data.HistoryPath(3), "1\t0/1000000\tbranched before\n2\t"+fork+"\tand again\n")
		b.mustRun(postgres.Task{Kind: postgres.TaskStart, Upstream: a.upstream()})
		b.mustRun(postgres.Task{Kind: postgres.TaskStop})
	}
}

// TestRewindWithMissingWAL rewinds a server from a primary that was cloned after the two diverged,
// and so lacks the WAL from that point.
func TestRewindWithMissingWAL(t *testing.T) {
	a := newPrimary(t, testConfig(t, needServer(t), "a"))
	c := standbyOf(t, a, "c")
	c.mustRun(postgres.Task{Kind: postgres.TaskStop})
	a.sql("CREATE TABLE public.later (n int)")
	b := standbyOf(t, a, "b") // its WAL begins after that of c
	c.mustRun(postgres.Task{Kind: postgres.TaskStart})
	c.mustRun(postgres.Task{Kind: postgres.TaskPromote, Timeline: 2})
	c.mustRun(postgres.Task{Kind: postgres.TaskStop})
	a.mustRun(postgres.Task{Kind: postgres.TaskStop})
	b.mustRun(postgres.Task{Kind: postgres.TaskPromote, Timeline: 3})
	b.mustRun(postgres.Task{Kind: postgres.TaskCheckpoint})
	_, err := c.tryRun(postgres.Task{Kind: postgres.TaskRewind, Upstream: b.upstream()})
	wantError(t, err, "no longer here or on the source", "must be reinitialized")
	if o := c.observe(); o.DataDir != postgres.DataDirUnfinished || o.Unfinished != postgres.TaskRewind {
		t.Errorf("after the rewind: %+v", o)
	}
}

// TestNeverConsistent recovers and rewinds a rewound server before it has ever run.
func TestNeverConsistent(t *testing.T) {
	a := newPrimary(t, testConfig(t, needServer(t), "a"))
	b := standbyOf(t, a, "b")
	if err := a.Kill("the host is lost"); err != nil {
		t.Fatal(err)
	}
	b.mustRun(postgres.Task{Kind: postgres.TaskPromote, Timeline: 2})
	b.mustRun(postgres.Task{Kind: postgres.TaskCheckpoint})
	a.mustRun(postgres.Task{Kind: postgres.TaskRewind, Upstream: b.upstream()})
	_, err := a.tryRun(postgres.Task{Kind: postgres.TaskRecover})
	wantError(t, err, "never consistent")
	if o := a.observe(); o.DataDir != postgres.DataDirReady || !o.NeverConsistent {
		t.Errorf("after the refused recovery: %+v", o)
	}
	made, err := os.ReadFile(a.data.MarkerPath())
	if err != nil {
		t.Fatal(err)
	}
	mustRemove(t, a.data.MarkerPath()) // as if an operator had made the copy
	_, err = a.tryRun(postgres.Task{Kind: postgres.TaskRewind, Upstream: b.upstream()})
	wantError(t, err, "never consistent", "left unchanged")
	if o := a.observe(); o.DataDir != postgres.DataDirReady {
		t.Errorf("after the refused rewind of what was not made here: %+v", o)
	}
	mustWrite(t, a.data.MarkerPath(), string(made))
	_, err = a.tryRun(postgres.Task{Kind: postgres.TaskRewind, Upstream: b.upstream()})
	wantError(t, err, "never consistent", "must be reinitialized")
	if o := a.observe(); o.DataDir != postgres.DataDirUnfinished {
		t.Errorf("after the refused rewind: %+v", o)
	}
	mustWrite(t, a.data.MarkerPath(), string(made))
	a.mustRun(postgres.Task{Kind: postgres.TaskStart, Upstream: b.upstream()})
	if o := a.observe(); o.NeverConsistent {
		t.Errorf("after it has become consistent: %+v", o)
	}
}

func mustRemove(t testing.TB, path string) {
	t.Helper()
	if err := os.Remove(path); err != nil {
		t.Fatal(err)
	}
}
