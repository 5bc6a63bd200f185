//go:build linux

package testcluster

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/user"
	"strconv"
	"sync"
	"syscall"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/testcluster/procs"
)

// process is one program that the harness started, in its own session, so that a Ctrl-C at the
// terminal does not reach it.
type process struct {
	cmd  *exec.Cmd
	done chan struct{} // closed once it is reaped
	err  error         // the result of Wait; valid once done is closed
}

// processSpec describes a process to start.
type processSpec struct {
	args    []string
	dir     string
	logFile string // stdout and stderr are appended here
	ns      *namespace
	cred    *syscall.Credential
	env     []string
	caps    []uintptr
	volumes []volume
	watcher io.Writer // if not nil, runToExit copies the output here
}

func startProcess(o processSpec) (*process, error) {
	log, err := os.OpenFile(o.logFile, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		return nil, err
	}
	defer log.Close()
	p := &process{cmd: exec.Command(o.args[0], o.args[1:]...), done: make(chan struct{})}
	p.cmd.Dir, p.cmd.Env, p.cmd.Stdout, p.cmd.Stderr = o.dir, o.env, log, log
	p.cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Credential: o.cred, AmbientCaps: o.caps}
	if err := o.launch(p.cmd); err != nil {
		return nil, fmt.Errorf("start %s: %w", o.args[0], err)
	}
	go func() {
		p.err = p.cmd.Wait()
		close(p.done)
	}()
	return p, nil
}

// launch starts cmd in the spec's network namespace and with its volumes.
func (o processSpec) launch(cmd *exec.Cmd) error {
	return withVolumes(o.volumes, func() error { return o.ns.do(cmd.Start) })
}

// isRunning reports whether the process has not been reaped yet. A nil process never runs.
func (p *process) isRunning() bool {
	if p == nil {
		return false
	}
	select {
	case <-p.done:
		return false
	default:
		return true
	}
}

func (p *process) signal(sig os.Signal) error {
	if !p.isRunning() {
		return os.ErrProcessDone
	}
	return p.cmd.Process.Signal(sig)
}

// freeze sends SIGSTOP and waits until the process has stopped.
func (p *process) freeze() error {
	if err := p.signal(syscall.SIGSTOP); err != nil {
		return err
	}
	return procs.AwaitStop(p.cmd.Process.Pid)
}

// signalAndWait signals the process and waits for its exit.
func (p *process) signalAndWait(ctx context.Context, sig os.Signal) error {
	if !p.isRunning() {
		return nil
	}
	if err := p.signal(sig); err != nil && p.isRunning() {
		return err
	}
	select {
	case <-p.done:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("wait for the end of %s after %v: %w", p.cmd.Path, sig, context.Cause(ctx))
	}
}

// clusterUser returns the user that all processes run as. The credential is nil unless the harness
// is root.
func clusterUser() (*syscall.Credential, *user.User, error) {
	if os.Getuid() != 0 {
		me, err := user.Current()
		return nil, me, err
	}
	pg, err := user.Lookup("postgres")
	if err != nil {
		const hint = "PostgreSQL refuses root; its Debian package makes the user postgres"
		return nil, nil, fmt.Errorf("%w (hint: %s)", err, hint)
	}
	uid, err := strconv.ParseUint(pg.Uid, 10, 32)
	if err != nil {
		return nil, nil, err
	}
	gid, err := strconv.ParseUint(pg.Gid, 10, 32)
	if err != nil {
		return nil, nil, err
	}
	return &syscall.Credential{Uid: uint32(uid), Gid: uint32(gid)}, pg, nil
}

// poll calls ok at once and then every interval, until it returns true or ctx ends. The error
// includes the last reason that ok gave. Polling is needed because a starting server or a settling
// cluster offers no event to wait for.
func poll(ctx context.Context, interval time.Duration, what string, ok func() (bool, string)) error {
	tick := time.NewTicker(interval)
	defer tick.Stop()
	last := "nothing"
	for {
		good, why := ok()
		if good {
			return nil
		}
		if ctx.Err() == nil {
			last = why // after ctx has ended, the reason would only be the cancellation
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("wait for %s: %w; last seen: %s", what, context.Cause(ctx), last)
		case <-tick.C:
		}
	}
}

// Await calls check until it returns nil or ctx ends. The error has the last reason.
func Await(ctx context.Context, what string, check func(context.Context) error) error {
	return AwaitEvery(ctx, 250*time.Millisecond, what, check)
}

// AwaitEvery is Await with another interval.
func AwaitEvery(ctx context.Context, interval time.Duration, what string, check func(context.Context) error) error {
	reason := ""
	return poll(ctx, interval, what, func() (bool, string) {
		err := check(ctx)
		deadline, bounded := ctx.Deadline()
		if reason == "" || !bounded || time.Now().Before(deadline) { // else the deadline has cut the check short
			reason = fmt.Sprint(err)
		}
		return err == nil, reason
	})
}

// readTail returns the end of a file, or the error's text if it cannot be read.
func readTail(file string) string {
	raw, err := os.ReadFile(file)
	if err != nil {
		return err.Error()
	}
	return tail(string(raw), 2000)
}

// tail returns the last max bytes of text.
func tail(text string, max int) string {
	if len(text) <= max {
		return text
	}
	return "…" + text[len(text)-max:]
}

// runToExit runs a program to its end. See Cluster.Run for the results.
func runToExit(ctx context.Context, o processSpec) (output string, code int, err error) {
	cmd := exec.CommandContext(ctx, o.args[0], o.args[1:]...)
	cmd.Env, cmd.Dir = o.env, o.dir
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Credential: o.cred}
	cmd.WaitDelay = 5 * time.Second
	var out lockedBuffer
	if cmd.Stdout = &out; o.watcher != nil {
		cmd.Stdout = io.MultiWriter(&out, o.watcher)
	}
	cmd.Stderr = cmd.Stdout
	if err := o.launch(cmd); err != nil {
		return "", -1, err
	}
	err = cmd.Wait()
	if cmd.ProcessState == nil {
		return out.String(), -1, err
	}
	if _, exited := err.(*exec.ExitError); exited {
		err = nil
	}
	return out.String(), cmd.ProcessState.ExitCode(), err
}

// lockedBuffer collects stdout and stderr of a process.
type lockedBuffer struct {
	mu  sync.Mutex
	buf bytes.Buffer
}

func (b *lockedBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.buf.Write(p)
}

func (b *lockedBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.buf.String()
}
