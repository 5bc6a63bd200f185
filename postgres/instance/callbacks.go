package instance

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"os/exec"
	"sync"
	"syscall"

	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/internal/log/logqueue"
	"github.com/tanist-ha/tanist/internal/log/redact"
	"github.com/tanist-ha/tanist/internal/shellwords"
	"github.com/tanist-ha/tanist/postgres/instance/internal/logrelay"
	"github.com/tanist-ha/tanist/postgres/instance/internal/proc"
	"github.com/tanist-ha/tanist/postgres/instance/internal/program"
)

// Callbacks runs the user's commands on events: one at a time, and a newer one terminates a running
// one and its children. on_reload is an exception, because it says nothing about the server's role:
// it neither ends another command nor is ended by one. Nothing waits for them. Close it.
type Callbacks struct {
	scope            string
	log              *slog.Logger
	changes, reloads commandRunner
}

// commandRunner runs one command at a time.
type commandRunner struct {
	log    *slog.Logger
	report *failureReport // may be nil
	apiURL string         // for the environment of each command; may be empty

	mu      sync.Mutex
	failed  string // the action whose failure is reported
	program string // of that action
	closed  bool
	running *exec.Cmd     // nil: none
	done    chan struct{} // closed when running was reaped
	started chan struct{} // closed when the newest request has started, or never will
	latest  uint64        // number of the newest request; older ones that have not started are dropped
	wg      sync.WaitGroup
}

// failureReport says where a runner's finding goes.
type failureReport struct {
	member, source string
	set            func(source string, all ...finding.Finding)
}

// NewCallbacks makes a runner for the cluster scope. A nil log disables logging.
func NewCallbacks(scope string, log *slog.Logger) *Callbacks {
	log = logqueue.Wrap(log)
	return &Callbacks{scope: scope, log: log, changes: commandRunner{log: log}, reloads: commandRunner{log: log}}
}

// ReportTo makes a failed command a finding of member, until the next command starts. set is
// usually the node's SetFindings, and must not block. Call ReportTo before Run.
func (c *Callbacks) ReportTo(member string, set func(source string, all ...finding.Finding)) {
	c.changes.report = &failureReport{member, "callback", set}
	c.reloads.report = &failureReport{member, "reload-callback", set}
}

// SetAPIURL gives each command the variable TANIST_API_URL, so that it can ask this member's own
// REST API for its current state. Call SetAPIURL before Run.
func (c *Callbacks) SetAPIURL(url string) {
	c.changes.apiURL, c.reloads.apiURL = url, url
}

// Run starts command with the arguments action, role and scope, after ending the one that runs. It
// returns at once. An empty command only ends the finding about that action.
func (c *Callbacks) Run(command, action, role string) {
	line := &c.changes
	if action == "on_reload" {
		line = &c.reloads
	}
	if command == "" {
		line.forget(action)
		return
	}
	words, err := shellwords.Split(command)
	if err != nil || len(words) == 0 {
		c.log.Warn("callback cannot be run", "action", action, "command", redact.Command(command), "error", err)
		line.mu.Lock()
		defer line.mu.Unlock()
		line.setResult("", action, role, errors.New("its command cannot be parsed"))
		return
	}
	line.run(append(words, action, role, c.scope))
}

// setResult raises the finding, or ends it if err is nil. c.mu is held.
func (c *commandRunner) setResult(program, action, role string, err error) {
	switch r := c.report; {
	case r == nil:
	case action == "on_restart" && c.failed != "" && c.failed != action && program != c.program:
		// The role is the same, and another program does not make up for the failed one.
	case err == nil:
		c.failed = ""
		r.set(r.source)
	default:
		c.failed, c.program = action, program
		r.set(r.source, finding.Newf(finding.CallbackFailed, r.member,
			"on %s, the callback %s failed for the role %s: %s", r.member, action, role, redact.Text(err.Error())))
	}
}

// forget ends the finding about a callback that is no longer configured.
func (c *commandRunner) forget(action string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.failed == action {
		c.setResult("", action, "", nil)
	}
}

// run starts argv after ending the command that runs.
func (c *commandRunner) run(argv []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return
	}
	c.killRunning()
	previous := c.done
	c.started, c.done = make(chan struct{}), make(chan struct{})
	c.latest++
	c.wg.Add(1)
	go c.runNext(c.latest, previous, c.started, c.done, argv)
}

// runNext waits for the previous command to end and then runs argv, unless there is a newer
// request.
func (c *commandRunner) runNext(order uint64, previous <-chan struct{}, started, done chan<- struct{}, argv []string) {
	defer c.wg.Done()
	defer close(done)
	if previous != nil {
		<-previous
	}
	// The user's arguments may be secrets; the last three are ours.
	action, role := argv[len(argv)-3], argv[len(argv)-2]
	log := c.log.With("command", redact.Text(argv[0]), "action", action)
	cmd := exec.Command(argv[0], argv[1:]...)
	if cmd.Env = program.Environment(); c.apiURL != "" {
		cmd.Env = append(cmd.Env, "TANIST_API_URL="+c.apiURL)
	}
	// A file, so that no goroutine waits for grandchildren that keep it open.
	lost := func(err error) { log.Warn("the output of a callback is discarded", "error", err) }
	if output, err := logrelay.Callback.Start(os.Stderr, lost); err != nil {
		lost(err)
	} else {
		defer output.Close()
		cmd.Stdout, cmd.Stderr = output, output
	}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	c.mu.Lock()
	if c.closed || c.latest != order {
		c.mu.Unlock()
		close(started)
		return
	}
	err := cmd.Start()
	c.setResult(argv[0], action, role, err) // a sound command may run for as long as the role lasts
	close(started)
	if err == nil {
		c.running = cmd
	}
	c.mu.Unlock()
	if err != nil {
		log.Warn("callback cannot be run", "error", redact.Text(err.Error()))
		return
	}
	err = cmd.Wait()
	c.mu.Lock()
	c.running = nil
	replaced := c.closed || c.latest != order
	if err != nil && !replaced {
		c.setResult(argv[0], action, role, err)
	}
	c.mu.Unlock()
	switch {
	case err == nil:
		log.Debug("callback ended")
	case replaced:
		log.Debug("callback stopped: a newer event replaces it")
	default:
		log.Warn("callback failed", "error", err)
	}
}

// killRunning ends the running command with its children. c.mu is held.
func (c *commandRunner) killRunning() {
	if c.running != nil && c.running.Process != nil {
		proc.KillTree(c.running.Process.Pid)
	}
}

// Wait returns when no command runs or waits to be run, or when ctx ends. Before Close it gives the
// last command, usually on_stop, the time to do its work.
func (c *Callbacks) Wait(ctx context.Context) {
	c.changes.wait(ctx, &c.changes.done)
	c.reloads.wait(ctx, &c.reloads.done)
}

// WaitStarted returns when the newest command other than on_reload has started or cannot start, or
// when ctx ends.
func (c *Callbacks) WaitStarted(ctx context.Context) { c.changes.wait(ctx, &c.changes.started) }

// wait waits for one of the channels of c.
func (c *commandRunner) wait(ctx context.Context, field *chan struct{}) {
	c.mu.Lock()
	closed := *field
	c.mu.Unlock()
	if closed == nil {
		return
	}
	select {
	case <-closed:
	case <-ctx.Done():
	}
}

// Close ends a running command and waits for it.
func (c *Callbacks) Close() {
	c.changes.close()
	c.reloads.close()
}

func (c *commandRunner) close() {
	c.mu.Lock()
	c.closed = true
	c.killRunning()
	c.mu.Unlock()
	c.wg.Wait()
}
