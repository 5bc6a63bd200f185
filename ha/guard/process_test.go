package guard_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/tanist-ha/tanist/ha/guard"
	"github.com/tanist-ha/tanist/ha/guard/internal/guardproc"
)

// armRequest returns a request to guard pid, with deadlines relative to now.
func armRequest(t testing.TB, pid int, fast, quit, kill time.Duration) guardproc.Request {
	t.Helper()
	now := guard.Boottime()
	r := guardproc.Request{Kind: guardproc.KindArm, Fast: now + fast, Quit: now + quit, Kill: now + kill}
	if pid != 0 {
		r.PID, r.Start = pid, identify(t, pid).Start
	}
	return r
}

// waitUntil waits for a time of CLOCK_BOOTTIME.
func waitUntil(t testing.TB, at time.Duration) {
	t.Helper()
	clock := newClock(t)
	now := clock.Now()
	fired, stop := clock.At(now.Add(at - clock.Boottime(now)))
	defer stop()
	<-fired
}

// freeze sends SIGSTOP to a process and waits until it has stopped.
func freeze(t testing.TB, pid int) {
	t.Helper()
	if err := syscall.Kill(pid, syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	for end := time.Now().Add(waitTimeout); ; {
		raw, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
		if err != nil {
			t.Fatal(err)
		}
		if strings.Contains(string(raw), ") T ") {
			return
		}
		if time.Now().After(end) {
			t.Fatalf("process %d does not stop", pid)
		}
	}
}

func thaw(t testing.TB, pid int) {
	t.Helper()
	if err := syscall.Kill(pid, syscall.SIGCONT); err != nil {
		t.Fatal(err)
	}
}

// Claim 5.2: a guard that slept past its deadline finds a later one in its channel, and kills
// nothing.
//
//evidence:c3
func TestFrozenGuardReadsItsChannelBeforeItFires(t *testing.T) {
	skipIfShort(t)
	r, s := guard.StartRaw(t), startSignalLog(t)
	pid := s.cmd.Process.Pid
	first := armRequest(t, pid, 3200*time.Millisecond, 3300*time.Millisecond, 3400*time.Millisecond)
	if a := r.Request(first); a.Result != guardproc.ResultOK {
		t.Fatalf("arm: %+v", a)
	}
	freeze(t, r.PID())
	second := first
	second.Fast, second.Quit, second.Kill = first.Fast+time.Hour, first.Quit+time.Hour, first.Kill+time.Hour
	r.Send(second)
	waitUntil(t, first.Kill+50*time.Millisecond)
	thaw(t, r.PID())
	a := await(t, r.Replies)
	if a.Result != guardproc.ResultOK || a.State != guardproc.StateArmed || a.Kill != second.Kill {
		t.Errorf("answer after the thaw: %+v", a)
	}
	a = r.Request(guardproc.Request{Kind: guardproc.KindQuery})
	if a.State != guardproc.StateArmed || a.Signalled != guardproc.StepNone {
		t.Errorf("state after the thaw: %+v", a)
	}
}

// Claim 5.2: without a later deadline it fires at once.
//
//evidence:c3
func TestFrozenGuardFiresWhenItThaws(t *testing.T) {
	skipIfShort(t)
	r, s := guard.StartRaw(t), startSignalLog(t)
	pid := s.cmd.Process.Pid
	h := openProcess(t, pid)
	first := armRequest(t, pid, 3200*time.Millisecond, 3300*time.Millisecond, 3400*time.Millisecond)
	r.Request(first)
	freeze(t, r.PID())
	waitUntil(t, first.Kill)
	if h.exitsWithin(0) {
		t.Fatal("ended by a frozen guard")
	}
	thaw(t, r.PID())
	h.awaitExit(t)
	<-r.Gone()
}

func TestFiredGuardRefuses(t *testing.T) {
	skipIfShort(t)
	r, s := guard.StartRaw(t), startSignalLog(t)
	pid := s.cmd.Process.Pid
	first := armRequest(t, pid, 3020*time.Millisecond, time.Hour, time.Hour)
	r.Request(first)
	if got := await(t, s.received); got != "INT" {
		t.Fatalf("got %q", got)
	}
	kinds := []guardproc.Kind{
		guardproc.KindArm, guardproc.KindAttach, guardproc.KindDisarm, guardproc.KindQuery, guardproc.KindDismiss,
	}
	for _, kind := range kinds {
		later := first
		later.Kind = kind
		later.Fast, later.Quit, later.Kill = first.Fast+time.Hour, first.Quit+time.Hour, first.Kill+time.Hour
		a := r.Request(later)
		if a.Result != guardproc.ResultFired || a.State != guardproc.StateFired || a.Kill != first.Kill {
			t.Errorf("kind %d after it has fired: %+v", kind, a)
		}
	}
}

func TestDeadlinesOnlyGrow(t *testing.T) {
	r, s := guard.StartRaw(t), startSignalLog(t)
	pid := s.cmd.Process.Pid
	first := armRequest(t, pid, time.Hour, 2*time.Hour, 3*time.Hour)
	r.Request(first)
	for _, c := range []struct {
		name             string
		fast, quit, kill time.Duration
		want             time.Duration // of all three
	}{
		{"earlier", -time.Minute, -time.Minute, -time.Minute, 0},
		{"later", time.Minute, time.Minute, time.Minute, time.Minute},
		{"long past", -5 * time.Hour, -5 * time.Hour, -5 * time.Hour, time.Minute},
	} {
		q := first
		q.Fast, q.Quit, q.Kill = q.Fast+c.fast, q.Quit+c.quit, q.Kill+c.kill
		a := r.Request(q)
		got := [...]time.Duration{a.Fast - first.Fast, a.Quit - first.Quit, a.Kill - first.Kill}
		if diff := cmp.Diff([...]time.Duration{c.want, c.want, c.want}, got); diff != "" {
			t.Errorf("%s (-want +got):\n%s", c.name, diff)
		}
	}
}

func TestRefusals(t *testing.T) {
	s := startSignalLog(t)
	pid := s.cmd.Process.Pid
	other := startSignalLog(t).cmd.Process.Pid
	reused := armRequest(t, pid, time.Hour, time.Hour, time.Hour)
	reused.Start++
	armInit := guardproc.Request{Kind: guardproc.KindArm, PID: 1, Start: identify(t, 1).Start}
	armInit.Fast = guard.Boottime() + time.Hour
	armOther := armRequest(t, other, time.Hour, time.Hour, time.Hour)
	armForStart := armRequest(t, 0, time.Hour, time.Hour, time.Hour)
	attach := guardproc.Request{Kind: guardproc.KindAttach, PID: pid, Start: identify(t, pid).Start}
	attachGone := guardproc.Request{Kind: guardproc.KindAttach, PID: pid, Start: 1}
	dismissOther := guardproc.Request{Kind: guardproc.KindDismiss, PID: other, Start: 1}
	for _, c := range []struct {
		name    string
		first   guardproc.Kind // KindArm arms for pid first, KindAttach for a server to be started
		request guardproc.Request
		want    guardproc.Result
	}{
		{"a process of another user", 0, armInit, guardproc.ResultOtherUser},
		{"no such process", 0, reused, guardproc.ResultGone},
		{"a deadline that has passed", 0, armRequest(t, pid, -1, time.Hour, time.Hour), guardproc.ResultPast},
		{"another postmaster while the first lives", guardproc.KindArm, armOther, guardproc.ResultAlive},
		{"a start while the first lives", guardproc.KindArm, armForStart, guardproc.ResultAlive},
		{"attach to an idle guard", 0, attach, guardproc.ResultNotArmed},
		{"attach a process that is gone", guardproc.KindAttach, attachGone, guardproc.ResultGone},
		{"dismiss for another postmaster", guardproc.KindArm, dismissOther, guardproc.ResultMismatch},
		{"an unknown kind", 0, guardproc.Request{Kind: 99}, guardproc.ResultUnknown},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := guard.StartRaw(t)
			switch c.first {
			case guardproc.KindArm:
				r.Request(armRequest(t, pid, time.Hour, time.Hour, time.Hour))
			case guardproc.KindAttach:
				r.Request(armRequest(t, 0, time.Hour, time.Hour, time.Hour))
			}
			if a := r.Request(c.request); a.Result != c.want {
				t.Errorf("result %d, want %d", a.Result, c.want)
			}
		})
	}
}

// Claim 5.1: what a service manager sends to a whole group reaches the guard, too.
//
//evidence:c3
func TestSignalsAreIgnored(t *testing.T) {
	r := guard.StartRaw(t)
	for sig := syscall.Signal(1); sig <= 64; sig++ {
		switch sig {
		case syscall.SIGKILL, syscall.SIGSTOP:
		default:
			if err := syscall.Kill(r.PID(), sig); err != nil {
				t.Fatalf("signal %d: %v", sig, err)
			}
			if a := r.Request(guardproc.Request{Kind: guardproc.KindQuery}); a.Result != guardproc.ResultOK {
				t.Fatalf("after signal %d: %+v", sig, a)
			}
		}
	}
}

// Claim 5.1: own session, working directory "/", no file but its own.
func TestGuardKeepsNoFilesOpen(t *testing.T) {
	r, s := guard.StartRaw(t), startSignalLog(t)
	r.Request(armRequest(t, s.cmd.Process.Pid, time.Hour, time.Hour, time.Hour))
	dir := fmt.Sprintf("/proc/%d", r.PID())
	if cwd, _ := os.Readlink(dir + "/cwd"); cwd != "/" {
		t.Errorf("working directory %q", cwd)
	}
	if sid, _, _ := syscall.Syscall(syscall.SYS_GETSID, uintptr(r.PID()), 0, 0); int(sid) != r.PID() {
		t.Errorf("session %d", sid)
	}
	files, err := filepath.Glob(dir + "/fd/*")
	if err != nil || len(files) == 0 {
		t.Fatal(err, files)
	}
	for _, f := range files {
		to, _ := os.Readlink(f)
		kind, _, _ := strings.Cut(to, ":")
		if to != "/dev/null" && kind != "socket" && kind != "anon_inode" && kind != "pidfd" && kind != "pipe" {
			t.Errorf("open file %s", to)
		}
	}
}

func TestIdleGuardEndsWithItsAgent(t *testing.T) {
	r := guard.StartRaw(t)
	h := openProcess(t, r.PID())
	r.HangUp()
	h.awaitExit(t)
}

// Claim 5.2: an armed guard continues when its channel closes, and exits after its postmaster.
//
//evidence:c3
func TestArmedGuardOutlivesItsAgent(t *testing.T) {
	skipIfShort(t)
	r, s := guard.StartRaw(t), startSignalLog(t)
	h, target := openProcess(t, r.PID()), openProcess(t, s.cmd.Process.Pid)
	q := armRequest(t, s.cmd.Process.Pid, 3200*time.Millisecond, 3300*time.Millisecond, 3400*time.Millisecond)
	r.Request(q)
	r.HangUp()
	target.awaitExit(t)
	if now := guard.Boottime(); now < q.Kill {
		t.Errorf("killed %v early", q.Kill-now)
	}
	h.awaitExit(t)
}

// A guard that was armed for a start becomes idle again if no process is attached before the
// deadline.
//
//evidence:c3
func TestAttachAfterDeadlineIsRefused(t *testing.T) {
	skipIfShort(t)
	r, s := guard.StartRaw(t), startSignalLog(t)
	q := armRequest(t, 0, 3050*time.Millisecond, 3060*time.Millisecond, 3070*time.Millisecond)
	if a := r.Request(q); a.State != guardproc.StateReserved {
		t.Fatalf("armed: %+v", a)
	}
	waitUntil(t, q.Fast)
	pid := s.cmd.Process.Pid
	attach := guardproc.Request{Kind: guardproc.KindAttach, PID: pid, Start: identify(t, pid).Start}
	if a := r.Request(attach); a.Result == guardproc.ResultOK {
		t.Errorf("attached after the deadline: %+v", a)
	}
}

// Claim 5.6: a dismissed guard leaves the server to its successor, even if its own deadline has
// passed by then.
func TestDismissedGuardNeverFires(t *testing.T) {
	skipIfShort(t)
	r, s := guard.StartRaw(t), startSignalLog(t)
	first := armRequest(t, s.cmd.Process.Pid, 3200*time.Millisecond, 3300*time.Millisecond, 3400*time.Millisecond)
	r.Request(first)
	freeze(t, r.PID())
	r.Send(guardproc.Request{Kind: guardproc.KindDismiss, PID: first.PID, Start: first.Start})
	waitUntil(t, first.Kill)
	thaw(t, r.PID())
	<-r.Gone()
	if len(s.received) != 0 {
		t.Errorf("%d signals after the dismissal", len(s.received))
	}
}
