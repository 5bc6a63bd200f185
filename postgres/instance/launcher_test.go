package instance

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
	"github.com/tanist-ha/tanist/postgres/instance/internal/proc"
	"github.com/tanist-ha/tanist/postgres/instance/internal/program"
)

// shimMark makes the test binary wait on descriptor 3 and become another program, as the guard's
// own shim does.
const shimMark = "become"

func shim(argv []string) (code int) {
	wait := os.NewFile(3, "gate")
	if n, _ := wait.Read(make([]byte, 1)); n != 1 {
		return 3
	}
	_ = wait.Close()
	err := unix.Exec(argv[0], argv, os.Environ())
	_, _ = os.Stderr.WriteString(err.Error())
	return 4
}

// testLauncher lets the test be the guard.
type testLauncher struct {
	attach func(ctx context.Context, pid int) error
	pids   []int
}

func (l *testLauncher) Command(argv []string) (string, []string) {
	return "/proc/self/exe", append([]string{"server-to-be", shimMark}, argv...)
}

func (l *testLauncher) Attach(ctx context.Context, pid int) error {
	l.pids = append(l.pids, pid)
	if l.attach == nil {
		return nil
	}
	return l.attach(ctx, pid)
}

// newGuardedNode returns a bootstrapped, stopped server whose next starts use l.
func newGuardedNode(t *testing.T, l *testLauncher) *node {
	t.Helper()
	cfg := testConfig(t, needServer(t), "a")
	cfg.Launcher = l
	n := newPrimary(t, cfg)
	if len(l.pids) > 0 {
		t.Error("the closed server of a bootstrap asked the guard, of which nothing is known yet")
	}
	n.mustRun(postgres.Task{Kind: postgres.TaskStop})
	n.awaitExit()
	return n
}

//evidence:c3
//tier:core
func TestGuardedStart(t *testing.T) {
	l := &testLauncher{}
	n := newGuardedNode(t, l)
	l.attach = func(_ context.Context, pid int) error {
		if base := filepath.Base(proc.Executable(pid)); base == "postgres" {
			t.Error("the server runs before the guard holds it")
		}
		if disk.SurelyExists(n.server.PidFilePath()) {
			t.Error("postmaster.pid exists before the guard holds the server")
		}
		if o := n.observe(); o.Postmaster != nil && o.SQL != nil {
			t.Errorf("a server answers before it was let go: %+v", o)
		}
		return nil
	}
	n.mustRun(postgres.Task{Kind: postgres.TaskStart, AsPrimary: true})
	o := n.observe()
	if len(l.pids) != 1 || o.Postmaster == nil || o.Postmaster.PID != l.pids[0] {
		t.Fatalf("the guard was told of %v, and the server is %+v", l.pids, o.Postmaster)
	}
	if o.SQL == nil || o.SQL.InRecovery {
		t.Errorf("not writable: %+v", o)
	}
	if sid, err := unix.Getsid(o.Postmaster.PID); err != nil || sid != o.Postmaster.PID {
		t.Errorf("the server is in session %d, %v, and not in one of its own", sid, err)
	}
	if h := n.server.ProvenPostmaster(o.Postmaster.PID); h == nil {
		t.Error("an agent that is started now would not recognise the server")
	} else {
		h.Close()
	}
	n.mustRun(postgres.Task{Kind: postgres.TaskStop})
	n.awaitExit()

	n.mustRun(postgres.Task{Kind: postgres.TaskStart}) // a standby cannot write
	if len(l.pids) != 1 {
		t.Error("a standby's start asked the guard")
	}
}

// TestReloadWhileItStarts: changed settings come while a server starts, from its first moment on,
// in which SIGHUP would end it.
func TestReloadWhileItStarts(t *testing.T) {
	n := newGuardedNode(t, &testLauncher{attach: func(context.Context, int) error { return nil }})
	for _, start := range []postgres.Task{{Kind: postgres.TaskStart, AsPrimary: true}, {Kind: postgres.TaskStart}} {
		last, started, reloaded := n.server.Last(), make(chan struct{}), make(chan struct{})
		go func() {
			defer close(reloaded)
			for often := time.NewTicker(time.Millisecond); ; {
				select {
				case <-started:
					often.Stop()
					return
				case <-often.C:
				}
				if r := n.server.Last(); r != nil && r != last {
					if err := r.Signal(unix.SIGHUP); err != nil {
						t.Error(err)
					}
				}
			}
		}()
		_, err := n.tryRun(start)
		close(started)
		<-reloaded
		if err != nil {
			t.Fatal(err)
		}
		n.mustRun(postgres.Task{Kind: postgres.TaskStop})
		n.awaitExit()
	}
}

//tier:core
func TestGuardedStartFails(t *testing.T) {
	l := &testLauncher{}
	n := newGuardedNode(t, l)
	ctx, cancel := context.WithCancelCause(t.Context())
	for _, tc := range []struct {
		name, says string
		attach     func(context.Context, int) error
	}{
		{"refused", "the server was not started because the guard did not attach to it: no pidfd",
			func(context.Context, int) error { return errors.New("no pidfd") }},
		{"the server-to-be is frozen", "no room", func(_ context.Context, pid int) error {
			return errors.Join(errors.New("no room"), unix.Kill(pid, unix.SIGSTOP))
		}},
		{"killed meanwhile", "killed", func(context.Context, int) error { return n.Kill("test") }},
		{"it died meanwhile", "release the server to start", func(ctx context.Context, pid int) error {
			err := unix.Kill(pid, unix.SIGKILL)
			return errors.Join(err, n.server.Last().AwaitEnd(ctx))
		}},
		{"cancelled", errStopped.Error(), func(ctx context.Context, _ int) error {
			cancel(errStopped)
			<-ctx.Done()
			return ctx.Err()
		}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			l.attach = tc.attach
			_, err := n.Run(ctx, postgres.Task{Kind: postgres.TaskStart, AsPrimary: true}, nil)
			wantError(t, err, tc.says)
			if disk.SurelyExists(n.server.PidFilePath()) {
				t.Error("a server was started")
			}
			if left, _ := n.server.Orphans(); len(left) > 0 {
				t.Errorf("left: %s", proc.Describe(left))
			}
			if o := n.observe(); o.Postmaster != nil {
				t.Errorf("a server is seen: %+v", o)
			}
			n.awaitExit()
		})
	}
	l.attach = nil
	n.mustRun(postgres.Task{Kind: postgres.TaskStart, AsPrimary: true})
}

// TestPendingLaunchOfADeadAgent lets an agent die after it releases the launcher's shim, but before
// the shim reads that byte.
func TestPendingLaunchOfADeadAgent(t *testing.T) {
	l := &testLauncher{}
	n := newGuardedNode(t, l)
	wait, hold, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer hold.Close()
	defer wait.Close()
	path, args := l.Command(
		append([]string{n.programs.Path(program.Postgres)}, n.conf.ServerArguments(n.settings(), nil, false)...),
	)
	late := exec.Command(path)
	late.Args, late.Dir, late.ExtraFiles = args, n.cfg.DataDir, []*os.File{wait}
	if err := late.Start(); err != nil {
		t.Fatal(err)
	}
	ended := make(chan error, 1)
	go func() { ended <- late.Wait() }()
	// Start returns in the middle of exec, before the kernel shows the arguments by which the sweep
	// knows the process.
	n.eventually("the late one has its arguments", func(postgres.Observation) bool {
		return len(proc.CommandLine(late.Process.Pid)) > 0
	})
	n.mustRun(postgres.Task{Kind: postgres.TaskStart, AsPrimary: true})
	if _, err := hold.Write([]byte{1}); err != nil {
		t.Fatal(err)
	}
	if err := <-ended; err == nil || err.Error() != "signal: killed" {
		t.Errorf("the late one was not swept: %v", err)
	}
}
