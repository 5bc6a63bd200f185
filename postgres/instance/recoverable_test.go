package instance

import (
	"os"
	"testing"

	"github.com/tanist-ha/tanist/postgres"
)

// TestStrayHistory starts a standby on which the history of a branch was left that is not its own:
// PostgreSQL would not find its checkpoint, and ask its upstream for it for ever.
func TestStrayHistory(t *testing.T) {
	a := founded(t, testConfig(t, needServer(t), "a"))
	b := standbyOf(t, a, "b")
	if err := a.Kill("the host is lost"); err != nil {
		t.Fatal(err)
	}
	b.must(postgres.Task{Kind: postgres.TaskPromote, Timeline: 2})
	b.must(postgres.Task{Kind: postgres.TaskStop})
	for _, history := range []string{"1\t0/1000000\tbranched before\n", "1\t0/1000000\tbranched before\n2\t0/1000060\tand again\n"} {
		mustWrite(t, b.data.HistoryPath(3), history)
		_, err := b.try(postgres.Task{Kind: postgres.TaskStart, Upstream: a.upstream()})
		wantError(t, err, "timeline 3 is not a child of this server's history", "must be reinitialized")
	}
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
	if err := b.data.CheckWay(control, func() bool { return b.conf.MayRestore(t.Context()) }); err != nil {
		t.Errorf("with an archive that the operator has named in a file of his own: %v", err)
	}
	mustWrite(t, base, string(own))
	mustWrite(t, b.data.HistoryPath(3), "1\t0/1000000\tbranched before\n2\tF/0\tlater\n")
	b.must(postgres.Task{Kind: postgres.TaskStart, Upstream: a.upstream()})
}

// TestRewoundWithoutItsLog rewinds a server from a primary that was cloned after the two had
// parted, and does not have the log from there on.
func TestRewoundWithoutItsLog(t *testing.T) {
	a := founded(t, testConfig(t, needServer(t), "a"))
	c := standbyOf(t, a, "c")
	c.must(postgres.Task{Kind: postgres.TaskStop})
	a.sql("CREATE TABLE public.later (n int)")
	b := standbyOf(t, a, "b") // its log begins behind that of c
	c.must(postgres.Task{Kind: postgres.TaskStart})
	c.must(postgres.Task{Kind: postgres.TaskPromote, Timeline: 2})
	c.must(postgres.Task{Kind: postgres.TaskStop})
	a.must(postgres.Task{Kind: postgres.TaskStop})
	b.must(postgres.Task{Kind: postgres.TaskPromote, Timeline: 3})
	b.must(postgres.Task{Kind: postgres.TaskCheckpoint})
	_, err := c.try(postgres.Task{Kind: postgres.TaskRewind, Upstream: b.upstream()})
	wantError(t, err, "no longer here or on the source", "must be reinitialized")
	if o := c.look(); o.DataDir != postgres.DataDirUnfinished || o.Unfinished != postgres.TaskRewind {
		t.Errorf("after the rewind: %+v", o)
	}
}

// TestNeverConsistent recovers and rewinds a rewound server before it has ever run.
func TestNeverConsistent(t *testing.T) {
	a := founded(t, testConfig(t, needServer(t), "a"))
	b := standbyOf(t, a, "b")
	if err := a.Kill("the host is lost"); err != nil {
		t.Fatal(err)
	}
	b.must(postgres.Task{Kind: postgres.TaskPromote, Timeline: 2})
	b.must(postgres.Task{Kind: postgres.TaskCheckpoint})
	a.must(postgres.Task{Kind: postgres.TaskRewind, Upstream: b.upstream()})
	_, err := a.try(postgres.Task{Kind: postgres.TaskRecover})
	wantError(t, err, "never consistent")
	if o := a.look(); o.DataDir != postgres.DataDirReady || !o.NeverConsistent {
		t.Errorf("after the refused recovery: %+v", o)
	}
	made, err := os.ReadFile(a.data.MarkerPath())
	if err != nil {
		t.Fatal(err)
	}
	mustRemove(t, a.data.MarkerPath()) // as if an operator had made the copy
	_, err = a.try(postgres.Task{Kind: postgres.TaskRewind, Upstream: b.upstream()})
	wantError(t, err, "never consistent", "left unchanged")
	if o := a.look(); o.DataDir != postgres.DataDirReady {
		t.Errorf("after the refused rewind of what was not made here: %+v", o)
	}
	mustWrite(t, a.data.MarkerPath(), string(made))
	_, err = a.try(postgres.Task{Kind: postgres.TaskRewind, Upstream: b.upstream()})
	wantError(t, err, "never consistent", "must be reinitialized")
	if o := a.look(); o.DataDir != postgres.DataDirUnfinished {
		t.Errorf("after the refused rewind: %+v", o)
	}
	mustWrite(t, a.data.MarkerPath(), string(made))
	a.must(postgres.Task{Kind: postgres.TaskStart, Upstream: b.upstream()})
	if o := a.look(); o.NeverConsistent {
		t.Errorf("after it has become consistent: %+v", o)
	}
}

func mustRemove(t testing.TB, path string) {
	t.Helper()
	if err := os.Remove(path); err != nil {
		t.Fatal(err)
	}
}
