package etcdprocess

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/tanist-ha/tanist/dcs/embedetcd"
	"github.com/tanist-ha/tanist/internal/log/logqueue"
)

// Process is an embedetcd.Server in a child process, and has the same methods.
type Process struct {
	log    *slog.Logger
	onWait func(error)

	requests chan request
	stop     func() // closes the child's requests
	kill     func()

	info    started       // valid once started is closed
	started chan struct{} // closed when the member takes part in its cluster
	err     error         // valid once done is closed
	done    chan struct{} // closed when the member has ended
	finish  func(error)   // sets err and closes done, once
	exited  chan struct{} // closed when the process is gone, with its locks and ports

	mu      sync.Mutex
	lastID  uint64
	pending map[uint64]chan *reply
}

// Start is embedetcd.Start in a new child process. After an error that process has ended.
func Start(ctx context.Context, cfg embedetcd.Config) (*Process, error) {
	p := launch(cfg)
	var err error
	select {
	case <-p.started:
		return p, nil
	case <-p.done:
		err = p.err
	case <-ctx.Done():
		err = fmt.Errorf("embedded etcd: start: %w", context.Cause(ctx))
	}
	return nil, errors.Join(err, p.Stop())
}

// launch starts the child, and does not wait for it.
func launch(cfg embedetcd.Config) *Process {
	p := &Process{
		log: logqueue.Wrap(cfg.Logger), onWait: cfg.OnWait,
		requests: make(chan request), pending: map[uint64]chan *reply{},
		started: make(chan struct{}), done: make(chan struct{}), exited: make(chan struct{}),
	}
	var once sync.Once
	p.finish = func(err error) { once.Do(func() { p.err = err; close(p.done) }) }
	life, kill := context.WithCancel(context.Background())
	wanted, stop := context.WithCancel(life)
	p.kill, p.stop = kill, stop
	go func() {
		defer close(p.exited)
		defer kill()
		p.finish(p.run(life, wanted.Done(), cfg))
	}()
	return p
}

// run starts the child, kills it when life ends, and returns how it has exited.
func (p *Process) run(life context.Context, stop <-chan struct{}, cfg embedetcd.Config) error {
	runtime.LockOSThread() // the kernel sends Pdeathsig when the thread that started the child ends
	defer runtime.UnlockOSThread()
	var stderr stderrHead
	cmd := exec.CommandContext(life, "/proc/self/exe") // even after the file was replaced
	cmd.Args, cmd.Stderr = []string{title}, &stderr
	// etcd has no setting that keeps its traffic from a web proxy.
	cmd.Env = append(os.Environ(), "NO_PROXY=*", "no_proxy=*")
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Pdeathsig: syscall.SIGKILL}
	requests, events, err := startWithPipes(cmd)
	if err != nil {
		return fmt.Errorf("start the process of the embedded etcd: %w", err)
	}
	defer events.Close()
	go p.writeRequests(requests, stop, setup{cfg, p.childLogLevel(life)})
	p.readEvents(events)
	_ = cmd.Wait() // ProcessState has the result
	if len(stderr.text) > 0 {
		p.log.Warn("the process of the embedded etcd wrote to standard error", "text", string(stderr.text))
	}
	how := strings.TrimSuffix(cmd.ProcessState.String()+": "+stderr.crash(), ": ")
	return fmt.Errorf("its process has ended with %s", how)
}

// childLogLevel includes debug lines, which a reload may turn on. etcd's trace of each request is
// too much to send in vain.
func (p *Process) childLogLevel(ctx context.Context) slog.Level {
	const trace = slog.LevelDebug - 4
	if p.log.Enabled(ctx, trace) {
		return trace
	}
	return slog.LevelDebug
}

// startWithPipes returns the parent's ends of requestsFD and eventsFD.
func startWithPipes(cmd *exec.Cmd) (requests, events *os.File, _ error) {
	childRequests, requests, err := os.Pipe()
	if err != nil {
		return nil, nil, err
	}
	defer childRequests.Close()
	events, childEvents, err := os.Pipe()
	if err != nil {
		return nil, nil, errors.Join(err, requests.Close())
	}
	defer childEvents.Close()
	cmd.ExtraFiles = []*os.File{childRequests, childEvents}
	if err := cmd.Start(); err != nil {
		return nil, nil, errors.Join(err, requests.Close(), events.Close())
	}
	return requests, events, nil
}

// writeRequests is the only writer, so no caller blocks on a child that does not read. A write
// fails only when the child has exited.
func (p *Process) writeRequests(pipe *os.File, stop <-chan struct{}, first setup) {
	defer pipe.Close()
	out := json.NewEncoder(pipe)
	for err := out.Encode(first); err == nil; {
		select {
		case r := <-p.requests:
			err = out.Encode(r)
		case <-stop:
			return
		}
	}
}

// readEvents returns when the child has exited.
func (p *Process) readEvents(pipe *os.File) {
	for in := json.NewDecoder(pipe); ; {
		var e event
		switch err := in.Decode(&e); {
		case err != nil:
			return
		case e.Log != nil:
			e.Log.writeTo(p.log)
		case e.Waiting != "" && p.onWait != nil:
			p.onWait(errors.New(e.Waiting))
		case e.Started != nil:
			p.info = *e.Started
			close(p.started)
		case e.Reply != nil:
			p.deliver(e.Reply)
		case e.Ended != nil:
			p.finish(e.Ended)
		}
	}
}

// Done is closed when the member has ended, by Stop or by itself.
func (p *Process) Done() <-chan struct{} { return p.done }

// Err returns why the member has ended, or nil while it runs.
func (p *Process) Err() error {
	select {
	case <-p.done:
		return p.err
	default:
		return nil
	}
}

// Stop ends the process, cleanly if it can within StopTimeout. One that hangs in the kernel exits
// later, but with SIGKILL pending it never acts again.
func (p *Process) Stop() error {
	p.stop()
	select {
	case <-p.exited:
		return nil
	case <-time.After(StopTimeout):
	}
	err := fmt.Errorf("embedded etcd: its process did not stop within %s, and was killed", StopTimeout)
	p.finish(err)
	p.kill()
	return err
}
