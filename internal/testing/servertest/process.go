package servertest

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"syscall"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/launcher"
	"github.com/tanist-ha/tanist/internal/testing/testtools"
	"github.com/tanist-ha/tanist/postgres/pgtest"
)

// Process is a server process. It can be killed and started again with the same command line.
type Process struct {
	Program string   // its name in errors, e.g. "etcd"
	Args    []string // its command line; it runs in the folder of LogFile
	Env     []string // added to the environment
	LogFile string   // stdout and stderr are appended here

	// Serves checks once whether the server is ready. It need not check that the process runs.
	Serves func(ctx context.Context) bool

	cmd   *exec.Cmd
	ended chan struct{}
}

func newProcess(program string, s launcher.Server) Process {
	return Process{
		Program: program,
		Args:    s.Args,
		LogFile: s.LogFile,
		Serves:  func(ctx context.Context) bool { return s.CheckReady(ctx) == nil },
	}
}

// EndIfMissing ends the test if err says that a server's program is missing. The test is skipped,
// or fails if CI is set.
func EndIfMissing(t testing.TB, err error) {
	t.Helper()
	if _, ok := errors.AsType[*testtools.MissingError](err); ok {
		pgtest.Missing(t, err.Error())
	}
}

// endUnlessPrepared is EndIfMissing, and fails the test on any other error.
func endUnlessPrepared(t testing.TB, err error) {
	t.Helper()
	EndIfMissing(t, err)
	if err != nil {
		t.Fatal(err)
	}
}

// Server is a pointer to a struct that embeds a Process.
type Server interface{ process() *Process }

func (p *Process) process() *Process { return p }

// startTimeout is generous: it only ends tests that would hang.
const startTimeout = 3 * time.Minute

// Start runs servers for t and returns when all are ready. They are killed when the test ends. If
// the test failed, the end of each log is shown.
func Start[S Server](t testing.TB, servers []S) {
	t.Helper()
	for _, s := range servers {
		p := s.process()
		t.Cleanup(func() {
			p.Kill()
			if t.Failed() {
				p.showLog(t)
			}
		})
	}
	if err := Run(servers); err != nil {
		t.Fatal(err)
	}
}

// SkipIfShort skips a test that starts a server or takes seconds, if -short is given.
func SkipIfShort(t testing.TB) {
	t.Helper()
	if testing.Short() {
		t.Skip("starts a server, or takes seconds")
	}
}

// Run starts servers and returns when all are ready. The caller kills each, even after an error.
func Run[S Server](servers []S) error {
	for _, s := range servers {
		if err := s.process().Start(); err != nil {
			return err
		}
	}
	ctx, cancel := context.WithTimeout(context.Background(), startTimeout)
	defer cancel()
	for _, s := range servers {
		if err := s.process().WaitReady(ctx); err != nil {
			return err
		}
	}
	return nil
}

// Start starts the process, for the first time or after Kill, and does not wait until it is ready.
// Pdeathsig ensures that it does not outlive the test binary. That signal is sent when the starting
// thread exits, so the thread is kept locked.
func (p *Process) Start() error {
	log, err := os.OpenFile(p.LogFile, os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	cmd := exec.Command(p.Args[0], p.Args[1:]...)
	cmd.Dir, cmd.Env = filepath.Dir(p.LogFile), append(os.Environ(), p.Env...)
	cmd.Stdout, cmd.Stderr = log, log
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	started, ended := make(chan error, 1), make(chan struct{})
	go func() {
		runtime.LockOSThread()
		defer close(ended)
		defer log.Close()
		err := cmd.Start()
		started <- err
		if err == nil {
			_ = cmd.Wait()
		}
	}()
	if err := <-started; err != nil {
		return fmt.Errorf("start %s: %w", p.Program, err)
	}
	p.cmd, p.ended = cmd, ended
	return nil
}

// WaitReady polls until the server is ready. It fails if the process exits.
func (p *Process) WaitReady(ctx context.Context) error {
	ticker := time.NewTicker(30 * time.Millisecond)
	defer ticker.Stop()
	for !p.Serves(ctx) {
		select {
		case <-ticker.C:
		case <-p.ended:
			return fmt.Errorf("%s ended while starting", p.Program)
		case <-ctx.Done():
			return fmt.Errorf("wait for %s: %w", p.Program, ctx.Err())
		}
	}
	return nil
}

// Restart is Start and WaitReady.
func (p *Process) Restart(ctx context.Context) error {
	if err := p.Start(); err != nil {
		return err
	}
	return p.WaitReady(ctx)
}

// Kill ends the process with SIGKILL and waits for its end. Killing twice does nothing.
func (p *Process) Kill() {
	if p.cmd == nil {
		return
	}
	_ = p.cmd.Process.Kill()
	<-p.ended
	p.cmd = nil
}

// Ended is closed when the process has ended.
func (p *Process) Ended() <-chan struct{} { return p.ended }

// Pause freezes the process and returns when it has stopped. Its connections stay open, but it does
// not reply.
func (p *Process) Pause() error {
	if err := p.cmd.Process.Signal(syscall.SIGSTOP); err != nil {
		return err
	}
	return awaitStop(p.cmd.Process.Pid)
}

// Resume continues a frozen process.
func (p *Process) Resume() error { return p.cmd.Process.Signal(syscall.SIGCONT) }

func (p *Process) showLog(t testing.TB) {
	raw, err := os.ReadFile(p.LogFile)
	if err != nil {
		return
	}
	t.Logf("end of %s:\n%s", filepath.Base(p.LogFile), raw[max(0, len(raw)-1500):])
}
