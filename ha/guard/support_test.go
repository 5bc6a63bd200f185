package guard_test

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/ha/bootclock"
	"github.com/tanist-ha/tanist/ha/guard"
	"github.com/tanist-ha/tanist/postgres"
)

// waitTimeout limits every wait. It is a safety net, not a performance target.
const waitTimeout = 3 * time.Minute

func newClock(t testing.TB) *bootclock.Clock {
	t.Helper()
	c, err := bootclock.New()
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// newGuard makes a Guard whose process is killed at the end of the test, armed or not.
func newGuard(t testing.TB) (*guard.Guard, *bootclock.Clock) {
	t.Helper()
	return newGuardOf(t, "")
}

func newGuardOf(t testing.TB, executable string) (*guard.Guard, *bootclock.Clock) {
	t.Helper()
	clock := newClock(t)
	log := slog.New(slog.NewTextHandler(testWriter{t}, nil))
	g, err := guard.New(guard.Config{Executable: executable, Boottime: clock.Boottime, Logger: log})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		pid := g.Process()
		if err := g.Close(); err != nil {
			t.Error(err)
		}
		if pid != 0 {
			_ = syscall.Kill(pid, syscall.SIGKILL)
			_, _ = syscall.Wait4(pid, nil, 0, nil)
		}
	})
	return g, clock
}

type testWriter struct{ t testing.TB }

func (w testWriter) Write(b []byte) (int, error) {
	w.t.Log(strings.TrimSuffix(string(b), "\n"))
	return len(b), nil
}

// skipIfShort skips a test that waits for a deadline in the short run.
func skipIfShort(t *testing.T) {
	t.Helper()
	if testing.Short() {
		t.Skip("waits for a deadline")
	}
}

// newOrder returns an order with deadlines relative to now. The first should be some seconds away:
// a new guard gets half of that time to reply, and a busy machine needs it to start one.
func newOrder(c *bootclock.Clock, p *postgres.Postmaster, fast, quit, kill time.Duration) ha.FenceOrder {
	now := c.Now()
	return ha.FenceOrder{Postmaster: p, Fast: now.Add(fast), Quit: now.Add(quit), Kill: now.Add(kill), At: now}
}

// identify returns the pid and start time of a process.
func identify(t testing.TB, pid int) *postgres.Postmaster {
	t.Helper()
	p := identifyProcess(pid)
	if p.Start == 0 {
		t.Fatalf("there is no process %d", pid)
	}
	return &p
}

func identifyProcess(pid int) postgres.Postmaster {
	raw, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	fields := bytes.Fields(raw[bytes.LastIndexByte(raw, ')')+1:])
	p := postgres.Postmaster{PID: pid}
	if len(fields) > 19 {
		_, _ = fmt.Sscan(string(fields[19]), &p.Start)
	}
	return p
}

func arm(t testing.TB, g *guard.Guard, o ha.FenceOrder) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
	defer cancel()
	if err := g.Arm(ctx, o); err != nil {
		t.Fatalf("Arm: %v", err)
	}
}

// processHandle is a pidfd that was opened while the process was known to be alive.
type processHandle struct{ fd int }

func openProcess(t testing.TB, pid int) processHandle {
	t.Helper()
	fd, err := unix.PidfdOpen(pid, 0)
	if err != nil {
		t.Fatalf("hold process %d: %v", pid, err)
	}
	t.Cleanup(func() { unix.Close(fd) })
	return processHandle{fd}
}

// awaitExit waits for the process to exit.
func (h processHandle) awaitExit(t testing.TB) {
	t.Helper()
	if !h.exitsWithin(waitTimeout) {
		t.Fatal("the process did not end")
	}
}

func (h processHandle) exitsWithin(d time.Duration) bool {
	end := time.Now().Add(d)
	for {
		left := max(time.Until(end), 0)
		n, err := unix.Poll([]unix.PollFd{{Fd: int32(h.fd), Events: unix.POLLIN}}, int(left.Milliseconds()))
		if err == nil {
			return n > 0
		}
	}
}

func await[T any](t testing.TB, c <-chan T) T {
	t.Helper()
	select {
	case v := <-c:
		return v
	case <-time.After(waitTimeout):
		t.Fatal("nothing came")
		panic("unreachable")
	}
}

// signalLog stands in for a server. It prints the signals that it gets, and survives SIGINT and
// SIGQUIT.
type signalLog struct {
	cmd      *exec.Cmd
	received chan string
}

func startSignalLog(t testing.TB) *signalLog {
	t.Helper()
	s := &signalLog{received: make(chan string, 100)}
	const script = `trap 'echo INT' INT; trap 'echo QUIT' QUIT; ` +
		`sleep 1000 >/dev/null 2>&1 & echo ready; while :; do wait; done`
	s.cmd = exec.Command("/bin/bash", "-c", script)
	// A directory of its own keeps a guard's sweep away from other shells.
	s.cmd.Dir = t.TempDir()
	s.cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL, Setsid: true}
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	s.cmd.Stdout = w
	if err := s.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	w.Close()
	done := make(chan struct{})
	go func() {
		defer close(done)
		defer close(s.received)
		defer r.Close()
		b := make([]byte, 100)
		for {
			n, err := r.Read(b)
			for word := range strings.FieldsSeq(string(b[:n])) {
				s.received <- word
			}
			if err != nil {
				return
			}
		}
	}()
	t.Cleanup(func() {
		_ = syscall.Kill(-s.cmd.Process.Pid, syscall.SIGKILL)
		_ = s.cmd.Wait()
		<-done
	})
	if got := await(t, s.received); got != "ready" {
		t.Fatalf("the process said %q", got)
	}
	return s
}
