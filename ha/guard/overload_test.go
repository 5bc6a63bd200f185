package guard_test

import (
	"runtime"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/postgres/pgtest"
)

// On an overloaded machine the postmaster passes a signal on too late. Here it never does: a tracer
// holds it, which SIGCONT does not end.
//
//evidence:c3
func TestBackendsEndWithoutThePostmaster(t *testing.T) {
	c := startServer(t, pgtest.BinDir(t))
	p := identify(t, c.PID())
	client := connect(t, c, "", "SELECT 1;")
	g, clock := newGuard(t)
	release := make(chan struct{})
	held, released := make(chan error), make(chan struct{})
	go func() {
		defer close(released)
		runtime.LockOSThread() // the trace ends with this thread
		held <- unix.PtraceSeize(p.PID)
		<-release
	}()
	defer func() { close(release); <-released }()
	if err := await(t, held); err != nil {
		t.Fatalf("trace the postmaster: %v", err)
	}
	arm(t, g, newOrder(clock, p, 3*time.Second, 3100*time.Millisecond, time.Hour))
	client.backend.awaitExit(t)
}
