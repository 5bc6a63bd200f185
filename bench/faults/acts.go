//go:build linux

package faults

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"slices"
	"syscall"
	"time"

	"github.com/tanist-ha/tanist/bench/internal/harness"
	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/procs"
)

// act does something to a running cluster.
type act func(ctx context.Context, h *hit) error

// hit is a fault that is being played.
type hit struct {
	fault
	s     *stage
	node  *testcluster.Node
	at    time.Duration // when it began, in the ledger's time
	reply string        // of a command
}

func killAgent(ctx context.Context, h *hit) error { return h.node.KillAgent(ctx) }

// startAgent is what a service manager does. Another fault of the round may have brought the agent
// back already.
func startAgent(_ context.Context, h *hit) error { return h.s.start(h.node) }

func stopAgent(ctx context.Context, h *hit) error { return h.node.Stop(ctx) }

func freezeAgent(ctx context.Context, h *hit) error {
	return soon(ctx, "an agent of "+h.node.Name, func() bool { return h.node.FreezeAgent() == nil })
}

// thawAgent has nothing to do where another fault has killed the agent.
func thawAgent(_ context.Context, h *hit) error {
	if err := h.node.ThawAgent(); !errors.Is(err, os.ErrProcessDone) {
		return err
	}
	return nil
}

func killGuards(ctx context.Context, h *hit) error {
	return soon(ctx, "a guard of "+h.node.Name, func() bool { return h.node.SignalGuards(syscall.SIGKILL) > 0 })
}

func freezeGuards(ctx context.Context, h *hit) error {
	return soon(ctx, "a guard of "+h.node.Name, func() bool { n, err := h.node.FreezeGuards(); return n > 0 && err == nil })
}

func thawGuards(_ context.Context, h *hit) error {
	h.node.SignalGuards(syscall.SIGCONT)
	return nil
}

func killPostmaster(ctx context.Context, h *hit) error {
	return soon(ctx, "a postmaster of "+h.node.Name, func() bool { return h.node.KillPostmaster() == nil })
}

// killBackend kills any process of the server: a client's, the checkpointer, a WAL sender, the
// startup process.
func killBackend(ctx context.Context, h *hit) error {
	return soon(ctx, "a backend of "+h.node.Name, func() bool {
		postmaster, ok := h.node.Postmaster()
		children := slices.DeleteFunc(h.node.Server(), func(pid int) bool { return pid == postmaster })
		if !ok || len(children) == 0 {
			return false
		}
		one := children[h.Roll%len(children)]
		title, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", one))
		h.reply = string(title)
		return procs.Signal([]int{one}, procs.InDir(h.node.DataDir), syscall.SIGKILL) == 1
	})
}

func killHost(ctx context.Context, h *hit) error { return h.node.KillHost(ctx) }

func cutHost(_ context.Context, h *hit) error { return h.node.Partition() }

func joinHost(_ context.Context, h *hit) error { return h.node.Heal() }

func wipeData(ctx context.Context, h *hit) error { return h.node.Wipe(ctx) }

// directions of a cut, for a reader.
var directions = [3]string{"both ways", "what it sends", "what it is sent"}

// way is the direction that a cut of the network has.
func (h *hit) way() int { return h.Roll % len(directions) }

// cut makes packets between the node and another place vanish; nil is the place of store and
// clients.
func (h *hit) cut(other *testcluster.Node) (err error) {
	h.reply = directions[h.way()]
	if h.way() != 2 {
		err = h.s.c.Drop(h.node, other)
	}
	if h.way() != 1 {
		err = errors.Join(err, h.s.c.Drop(other, h.node))
	}
	return err
}

func (h *hit) join(other *testcluster.Node) error {
	return errors.Join(h.s.c.Deliver(h.node, other), h.s.c.Deliver(other, h.node))
}

func (h *hit) eachOther(do func(*testcluster.Node) error) (err error) {
	for _, n := range h.s.c.Nodes {
		if n != h.node {
			err = errors.Join(err, do(n))
		}
	}
	return err
}

func cutMembers(_ context.Context, h *hit) error  { return h.eachOther(h.cut) }
func joinMembers(_ context.Context, h *hit) error { return h.eachOther(h.join) }

// peer is the other end of a link.
func (h *hit) peer() *testcluster.Node { return h.s.nodeAt(h.Node + 1 + h.Roll/3%(nodes-1)) }

func cutLink(_ context.Context, h *hit) error  { return h.cut(h.peer()) }
func joinLink(_ context.Context, h *hit) error { return h.join(h.peer()) }

func cutStore(_ context.Context, h *hit) error  { return h.cut(nil) }
func joinStore(_ context.Context, h *hit) error { return h.join(nil) }

// members are the servers of the store that a fault hits: one, or all.
func (h *hit) members() []int {
	if n := h.s.c.Store.Servers(); h.Roll%2 == 0 {
		return []int{h.Roll / 2 % n}
	}
	return nil
}

func killStore(ctx context.Context, h *hit) error { return h.s.c.Store.Kill(ctx, h.members()...) }

func startStore(ctx context.Context, h *hit) error { return h.s.c.Store.Start(ctx) }

func freezeStore(_ context.Context, h *hit) error { return h.s.c.Store.Freeze(h.members()...) }

func thawStore(_ context.Context, h *hit) error { return h.s.c.Store.Thaw(h.members()...) }

func switchOver(ctx context.Context, h *hit) error {
	body := map[string]any{"leader": h.s.leader.Name}
	if h.Roll%2 == 0 {
		body["candidate"] = h.other().Name
	}
	return h.command(ctx, h.s.leader, http.MethodPost, "/switchover", body)
}

func failOver(ctx context.Context, h *hit) error {
	return h.command(ctx, h.s.leader, http.MethodPost, "/failover", map[string]any{"candidate": h.other().Name})
}

func restartServer(ctx context.Context, h *hit) error {
	return h.command(ctx, h.node, http.MethodPost, "/restart", map[string]any{})
}

func cancelClients(ctx context.Context, h *hit) error { return h.disturb(ctx, "pg_cancel_backend") }
func terminateClients(ctx context.Context, h *hit) error {
	return h.disturb(ctx, "pg_terminate_backend")
}

// disturb calls a function for all clients of a server, the agent among them, until the time of the
// fault is over. A server that is not there has no clients.
func (h *hit) disturb(ctx context.Context, function string) error {
	ctx, cancel := context.WithTimeout(ctx, h.For)
	defer cancel()
	tick := time.NewTicker(50 * time.Millisecond)
	defer tick.Stop()
	for {
		_, _ = h.s.c.SQL(ctx, h.node, "select "+function+"(pid) from pg_stat_activity where backend_type = 'client backend' and pid <> pg_backend_pid()")
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
	}
}

// noMore ends what has ended with its time.
func noMore(context.Context, *hit) error { return nil }

// other is a node that did not lead when the round began.
func (h *hit) other() *testcluster.Node { return h.s.nodeAt(1 + h.Roll/2%(nodes-1)) }

// settings that an operator changes: some need a reload, some a restart, some a new session in the
// store. Each has two values, so that a change is one.
var settings = []func(value int) map[string]any{
	func(v int) map[string]any { return parameter("work_mem", fmt.Sprintf("%dMB", 4+v)) },
	func(v int) map[string]any { return parameter("max_connections", 100+10*v) },
	func(v int) map[string]any { return map[string]any{"ttl": 5 + v} },
	func(v int) map[string]any { return map[string]any{"maximum_lag_on_failover": 1<<20 + v} },
}

func parameter(name string, value any) map[string]any {
	return map[string]any{"postgresql": map[string]any{"parameters": map[string]any{name: value}}}
}

// syncSettings change what synchronous replication waits for.
var syncSettings = []func(value int) map[string]any{
	func(v int) map[string]any { return map[string]any{"synchronous_node_count": 1 + v} },
	func(v int) map[string]any { return map[string]any{"maximum_lag_on_syncnode": 1<<20 - 1 + v} },
	func(v int) map[string]any { return map[string]any{"synchronous_mode": []any{true, "quorum"}[v]} },
}

func changeSetting(ctx context.Context, h *hit) error {
	settings := settings
	if h.s.mode.name != asynchronous {
		settings = slices.Concat(settings, syncSettings)
	}
	change := settings[h.Roll%len(settings)](h.Roll / len(settings) % 2)
	if err := h.command(ctx, h.node, http.MethodPatch, "/config", change); err != nil {
		return err
	}
	if err := h.node.Reload(); !errors.Is(err, os.ErrProcessDone) {
		return err
	}
	return nil
}

// command asks a node as an operator does, who tries again while nobody answers. An answer is one
// whatever it says: the judge knows when it has to be good.
func (h *hit) command(ctx context.Context, n *testcluster.Node, method, path string, body map[string]any) error {
	var code int
	var reply string
	err := soon(ctx, "an answer of "+n.Name, func() bool {
		var err error
		code, reply, err = n.Ask(ctx, method, path, body)
		return err == nil
	})
	h.reply = fmt.Sprintf("%d %s", code, reply)
	if path == "/config" && code == http.StatusOK {
		h.reply = "200"
	}
	return err
}

// soon tries until something works: what a fault is to hit may be about to start, or its host away
// because of the other fault.
func soon(ctx context.Context, what string, try func() bool) error {
	ctx, cancel := context.WithTimeoutCause(ctx, time.Minute, errors.New("a minute has passed"))
	defer cancel()
	if err := harness.Poll(ctx, 20*time.Millisecond, try); err != nil {
		return fmt.Errorf("%w while there was not %s", err, what)
	}
	return nil
}
