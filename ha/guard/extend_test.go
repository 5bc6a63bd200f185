package guard_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/ha/guard"
)

// stalledOrder is an order that no guard answers: the armed one is frozen, the spare has been given
// up, and no other one can be started.
type stalledOrder struct {
	*guard.Guard
	frozen int
	kill   time.Duration // the order's last deadline
	result chan error
}

func startStalledOrder(ctx context.Context, t *testing.T) stalledOrder {
	program := filepath.Join(t.TempDir(), "agent")
	if err := os.Symlink("/proc/self/exe", program); err != nil {
		t.Fatal(err)
	}
	g, clock := newGuardOf(t, program)
	p := identify(t, startSignalLog(t).cmd.Process.Pid)
	arm(t, g, newOrder(clock, p, time.Hour, time.Hour, time.Hour))
	spare := openProcess(t, g.Spare(t))
	if err := os.Remove(program); err != nil {
		t.Fatal(err)
	}
	freeze(t, g.Process())
	freeze(t, g.Spare(t))
	o := newOrder(clock, p, 2*time.Hour, 2*time.Hour, 2*time.Hour)
	s := stalledOrder{g, g.Process(), clock.Boottime(o.Kill), make(chan error, 1)}
	go func() { s.result <- g.Arm(ctx, o) }()
	spare.awaitExit(t)
	return s
}

// Claim 5.7: a guard that lives and is armed may answer late.
//
//evidence:c3
func TestSlowGuardIsKept(t *testing.T) {
	s := startStalledOrder(t.Context(), t)
	thaw(t, s.frozen)
	if err := await(t, s.result); err != nil {
		t.Fatal(err)
	}
	if r := s.State(); r.Guard != s.frozen || r.Kill != s.kill || len(s.Lost()) > 0 {
		t.Errorf("state %+v, and %d losses", r, len(s.Lost()))
	}
}

func TestDeathOfASlowGuardEndsTheWait(t *testing.T) {
	s := startStalledOrder(t.Context(), t)
	if err := syscall.Kill(s.frozen, syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	if loss, err := await(t, s.Lost()), await(t, s.result); loss.Fired || err == nil {
		t.Errorf("the loss is %+v, and the order's error %v", loss, err)
	}
}

func TestSlowGuardStaysArmedWhenTheOrderIsGivenUp(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	s := startStalledOrder(ctx, t)
	cancel()
	if err := await(t, s.result); !errors.Is(err, context.Canceled) {
		t.Errorf("the order's error is %v", err)
	}
	thaw(t, s.frozen)
	if r := s.Query(t); r.Guard != s.frozen || r.Kill != s.kill {
		t.Errorf("state %+v", r)
	}
}

func TestSilentGuardAndSpareAreReplaced(t *testing.T) {
	g, clock := newGuard(t)
	p := identify(t, startSignalLog(t).cmd.Process.Pid)
	arm(t, g, newOrder(clock, p, time.Hour, time.Hour, time.Hour))
	old, spare := openProcess(t, g.Process()), openProcess(t, g.Spare(t))
	freeze(t, g.Process())
	freeze(t, g.Spare(t))
	arm(t, g, newOrder(clock, p, 2*time.Hour, 2*time.Hour, 2*time.Hour))
	old.awaitExit(t)
	spare.awaitExit(t)
}

func TestFrozenGuardDoesNotCountAsShortOfCPU(t *testing.T) {
	g, _ := newGuard(t)
	if !g.AwaitsCPU() {
		t.Error("a guard that has answered everything counts as silent")
	}
	freeze(t, g.Process())
	if g.AwaitsCPU() {
		t.Error("a frozen guard would be waited for")
	}
}
