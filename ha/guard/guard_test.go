package guard_test

import (
	"testing"
	"time"

	"github.com/tanist-ha/tanist/postgres/pgtest"
)

//evidence:c3
func TestFiresInOrder(t *testing.T) {
	for gap := 200 * time.Millisecond; gap < 15*time.Second; gap *= 4 {
		if firesInOrder(t, gap) {
			return
		}
	}
	t.Error("the process never reported both signals")
}

// firesInOrder reports false if the process was killed on time, but before it had reported both
// signals. To report them it must get the CPU within gap.
func firesInOrder(t *testing.T, gap time.Duration) bool {
	g, clock := newGuard(t)
	s := startSignalLog(t)
	p := identify(t, s.cmd.Process.Pid)
	h := openProcess(t, p.PID)
	const fast = 3100 * time.Millisecond
	o := newOrder(clock, p, fast, fast+gap, fast+2*gap)
	arm(t, g, o)
	for _, step := range []struct {
		word string
		due  time.Time
	}{{"INT", o.Fast}, {"QUIT", o.Quit}} {
		got := await(t, s.received)
		// A guard that wakes late sends only the latest signal that is due.
		skipped := step.word == "INT" && got == "QUIT" && !clock.Now().Before(o.Quit)
		if skipped || got == "" && !clock.Now().Before(o.Kill) {
			t.Logf("no %s with %v between the signals", step.word, gap)
			return false
		}
		if got != step.word {
			t.Fatalf("got %q, want %q", got, step.word)
		}
		if now := clock.Now(); now.Before(step.due) {
			t.Errorf("%s came %v early", step.word, step.due.Sub(now))
		}
	}
	h.awaitExit(t)
	if now := clock.Now(); now.Before(o.Kill) {
		t.Errorf("killed %v early", o.Kill.Sub(now))
	}
	if l := await(t, g.Lost()); !l.Fired {
		t.Errorf("Lost() = %+v, want Fired", l)
	}
	return true
}

//evidence:c3
func TestServerIsStoppedAtDeadline(t *testing.T) {
	skipIfShort(t)
	pgtest.RunAll(t, func(t *testing.T, binDir string) {
		c := pgtest.Init(t, binDir)
		c.Start(t)
		g, clock := newGuard(t)
		o := newOrder(clock, identify(t, c.PID()), 3200*time.Millisecond, 30*time.Second, 60*time.Second)
		arm(t, g, o)
		<-c.Exited()
		if now := clock.Now(); now.Before(o.Fast) {
			t.Errorf("stopped %v early", o.Fast.Sub(now))
		}
		if l := await(t, g.Lost()); !l.Fired {
			t.Errorf("Lost() = %+v, want Fired", l)
		}
	})
}
