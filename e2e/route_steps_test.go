//go:build linux

package e2e

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/fault"
	"github.com/tanist-ha/tanist/internal/testing/tier"
)

// followerStep is a point in the follower's work during a switchover.
type followerStep struct {
	name string
	// commands lead to the step. The last one has not reached PgBouncer yet.
	commands []string
	// isBusy says that an open transaction blocks the PAUSE.
	isBusy bool
	// isDrained says that the stop went on because PgBouncer was paused.
	isDrained bool
}

var followerSteps = []followerStep{
	{name: "before the warning"},
	{name: "before PAUSE", commands: []string{"PAUSE"}},
	{name: "during PAUSE", isBusy: true},
	{name: "before the file is written", commands: []string{"PAUSE", "SHOW DATABASES"}, isDrained: true},
	{name: "before RELOAD", commands: []string{"RELOAD"}, isDrained: true},
	{name: "before RESUME", commands: []string{"RESUME"}, isDrained: true},
}

// routerFault lasts until the switchover is over.
type routerFault struct {
	name           string
	inject, repair func()
	keepsConsole   bool // the follower's connection to the console survives
	keepsClients   bool
}

// TestRouteFaultsAtEachStep kills and freezes the follower, and restarts PgBouncer, at each step of
// a switchover. No stop may wait for longer than drain_timeout, and PgBouncer must end up resumed
// on the leader.
func TestRouteFaultsAtEachStep(t *testing.T) {
	tier.NeedAll(t)
	c := startRoutedCluster(t, nil)
	tap, follower := c.tapConsole(), c.bouncer.Follower
	signal := func(s syscall.Signal) func() { return func() { c.must(follower.Signal(s)) } }
	for _, f := range []routerFault{
		{"the follower is killed", func() { c.kill(follower) }, func() { c.must(follower.Start()) }, false, true},
		{"the follower is frozen", signal(syscall.SIGSTOP), signal(syscall.SIGCONT), true, true},
		{"PgBouncer is restarted", c.restartPgBouncer, func() {}, false, false},
	} {
		for _, step := range followerSteps {
			c.checkFaultAtStep(tap, f, step)
		}
	}
	if c.countInLogs(lateRouters+"east") == 0 {
		t.Error("no log names the frozen follower")
	}
}

func (c *routedCluster) checkFaultAtStep(tap *consoleTap, f routerFault, step followerStep) {
	c.t.Helper()
	// The default drain_timeout, and an allowance for a busy machine.
	const drainTimeout, allowance = 2 * time.Second, 2 * time.Second
	c.pools["east"].Reset()
	var drain time.Duration
	lateBefore := c.countInLogs(lateRouters)
	writers := c.underWriters(func() {
		drain = c.switchOverWithFault(tap, f, step)
		f.repair()
		c.awaitResumed()
	})
	_, errs := writers["east"].Results()
	isLate := c.countInLogs(lateRouters) > lateBefore
	what := f.name + " " + step.name
	c.t.Logf("%s: the drain took %s, late: %t, %d errors", what, drain.Round(time.Millisecond), isLate, len(errs))
	if drain > drainTimeout+allowance {
		c.t.Errorf("%s: the stop has waited for %s", what, drain)
	}
	if step.isDrained && f.keepsClients && !isLate && len(errs) > 0 {
		c.t.Errorf("%s: held clients have failed: %v", what, errs)
	}
}

// switchOverWithFault returns how long the leader has drained.
func (c *routedCluster) switchOverWithFault(tap *consoleTap, f routerFault, step followerStep) time.Duration {
	c.t.Helper()
	ctx, cancel := c.ctx()
	defer cancel()
	leader := c.awaitHealthy()
	drain, result := c.timeDrain(ctx, leader), make(chan error, 1)
	begin := func() { go func() { result <- fault.Switchover(ctx, leader) }() }
	switch {
	case step.isBusy:
		tx, err := c.pools["east"].Begin(ctx)
		c.must(err)
		defer tx.Rollback(ctx) // it fails, as its server has stopped
		begin()
		c.must(c.bouncer.AwaitDatabase(ctx, "postgres", map[string]string{"paused": "1"}))
		f.inject()
	case step.commands == nil:
		f.inject()
		begin()
	default:
		trap := tap.arm(step.commands)
		begin()
		select {
		case <-trap.reached:
		case <-ctx.Done():
			c.t.Fatalf("the follower has not sent %v", step.commands)
		}
		f.inject()
		tap.release(f.keepsConsole)
	}
	c.must(<-result)
	return <-drain
}

// timeDrain reads GET /route, and sends for how long it has said draining.
func (c *routedCluster) timeDrain(ctx context.Context, leader *testcluster.Node) <-chan time.Duration {
	c.t.Helper()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+leader.RESTAddress()+"/route", nil)
	c.must(err)
	stream, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(request)
	c.must(err)
	took := make(chan time.Duration, 1)
	go func() {
		defer stream.Body.Close()
		var began time.Time
		for lines := bufio.NewScanner(stream.Body); lines.Scan() && !strings.Contains(lines.Text(), `"none"`); {
			if began.IsZero() && strings.Contains(lines.Text(), `"draining"`) {
				began = time.Now()
			}
		}
		if began.IsZero() { // the drain was over before its line was written
			began = time.Now()
		}
		took <- time.Since(began)
	}()
	return took
}

// consoleTap passes the follower's connections on to the console, and can hold a command back.
type consoleTap struct {
	mu   sync.Mutex
	trap *consoleTrap // nil if nothing is held back
}

type consoleTrap struct {
	commands          []string // still to come
	reach             func()
	reached, released chan struct{}
	forward           bool // valid once released
}

// tapConsole restarts the follower with a tap between it and PgBouncer.
func (c *routedCluster) tapConsole() *consoleTap {
	c.t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	c.must(err)
	c.t.Cleanup(func() { _ = listener.Close() })
	tap := &consoleTap{}
	go func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			go tap.serve(conn, net.JoinHostPort(c.bouncer.Host, strconv.Itoa(c.bouncer.Port)))
		}
	}()
	text, err := os.ReadFile(c.bouncer.FollowerFile)
	c.must(err)
	port := listener.Addr().(*net.TCPAddr).Port
	console := fmt.Appendf(nil, "console: host=127.0.0.1 port=%d user=postgres sslmode=disable", port)
	c.must(os.WriteFile(c.bouncer.FollowerFile, regexp.MustCompile("console: .*").ReplaceAll(text, console), 0o644))
	c.kill(c.bouncer.Follower)
	trap := tap.arm([]string{"SHOW SERVERS"}) // it follows the leader then
	c.must(c.bouncer.Follower.Start())
	<-trap.reached
	tap.release(true)
	return tap
}

func (tap *consoleTap) serve(follower net.Conn, address string) {
	defer follower.Close()
	console, err := net.Dial("tcp", address)
	if err != nil {
		return // PgBouncer is down
	}
	defer console.Close()
	go func() {
		defer follower.Close()
		_, _ = io.Copy(follower, console) // either side may end
	}()
	for buffer := make([]byte, 4096); ; {
		n, err := follower.Read(buffer) // one message, as the follower awaits each answer
		if err != nil || !tap.passes(buffer[:n]) {
			return
		}
		if _, err := console.Write(buffer[:n]); err != nil {
			return
		}
	}
}

// arm makes the tap hold back the last of the commands, once the others have passed.
func (tap *consoleTap) arm(commands []string) *consoleTrap {
	tap.mu.Lock()
	defer tap.mu.Unlock()
	trap := &consoleTrap{commands: commands, reached: make(chan struct{}), released: make(chan struct{})}
	trap.reach = sync.OnceFunc(func() { close(trap.reached) })
	tap.trap = trap
	return trap
}

// release forwards what is held back, or drops it with its connection.
func (tap *consoleTap) release(forward bool) {
	tap.mu.Lock()
	defer tap.mu.Unlock()
	tap.trap.forward = forward
	close(tap.trap.released)
	tap.trap = nil
}

func (tap *consoleTap) passes(message []byte) bool {
	trap := tap.trapFor(message)
	if trap == nil {
		return true
	}
	trap.reach()
	<-trap.released
	return trap.forward
}

// trapFor returns the trap if it holds this message back.
func (tap *consoleTap) trapFor(message []byte) *consoleTrap {
	tap.mu.Lock()
	defer tap.mu.Unlock()
	trap := tap.trap
	if trap == nil || !bytes.Contains(message, []byte(trap.commands[0])) {
		return nil
	}
	if len(trap.commands) > 1 {
		trap.commands = trap.commands[1:]
		return nil
	}
	return trap
}
