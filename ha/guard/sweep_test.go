package guard_test

import (
	"syscall"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/ha/guard"
	"github.com/tanist-ha/tanist/ha/guard/internal/guardproc"
	"github.com/tanist-ha/tanist/postgres/pgtest"
)

// A guard is frozen when its postmaster dies, and thaws after another server has started. Its sweep
// spares the new server: it cannot know when its postmaster died, but it recognises a newer one.
func TestNewServerIsSpared(t *testing.T) {
	c := startServer(t, pgtest.BinDir(t))
	r := guard.StartRaw(t)
	if a := r.Request(armRequest(t, c.PID(), time.Hour, time.Hour, time.Hour)); a.Result != guardproc.ResultOK {
		t.Fatalf("arm: %+v", a)
	}
	freeze(t, r.PID())
	if err := syscall.Kill(c.PID(), syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	c.Ended(t)
	c.Start(t)
	client := connect(t, c, "", "SELECT 1;")
	all := openServerProcesses(t, c.PID())
	thaw(t, r.PID())
	query := guardproc.Request{Kind: guardproc.KindQuery}
	for end := time.Now().Add(waitTimeout); r.Request(query).State != guardproc.StateIdle; {
		if time.Now().After(end) {
			t.Fatal("the guard does not end its sweep")
		}
	}
	if client.backend.exitsWithin(0) {
		t.Error("a client of the new server was ended")
	}
	for _, h := range all {
		if h.exitsWithin(0) {
			t.Error("a process of the new server was ended")
		}
	}
	if got := c.Query(t, "SELECT 1"); got != "1" {
		t.Errorf("the new server says %q", got)
	}
}
