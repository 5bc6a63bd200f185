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

	"github.com/tanist-ha/tanist/internal/testing/harness"
	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/procs"
)

// action begins or ends a fault on a running cluster.
type action func(ctx context.Context, h *injection) error

// injection is a fault that is being injected.
type injection struct {
	fault
	s     *cluster
	node  *testcluster.Node
	at    time.Duration // when it began, in the ledger's time
	reply string        // of a command
}

func killAgent(ctx context.Context, h *injection) error { return h.node.KillAgent(ctx) }

// startAgent restarts the agent as a service manager would. Another fault of the round may have
// restarted it already.
func startAgent(_ context.Context, h *injection) error { return h.s.ensureAgentRuns(h.node) }

func stopAgent(ctx context.Context, h *injection) error { return h.node.Stop(ctx) }

func freezeAgent(ctx context.Context, h *injection) error {
	return retry(ctx, "an agent of "+h.node.Name, func() bool { return h.node.FreezeAgent() == nil })
}

// thawAgent does nothing if another fault has killed the agent.
func thawAgent(_ context.Context, h *injection) error {
	if err := h.node.ThawAgent(); !errors.Is(err, os.ErrProcessDone) {
		return err
	}
	return nil
}

func killGuards(ctx context.Context, h *injection) error {
	return retry(ctx, "a guard of "+h.node.Name, func() bool { return h.node.SignalGuards(syscall.SIGKILL) > 0 })
}

func freezeGuards(ctx context.Context, h *injection) error {
	return retry(ctx, "a guard of "+h.node.Name, func() bool {
		n, err := h.node.FreezeGuards()
		return n > 0 && err == nil
	})
}

func thawGuards(_ context.Context, h *injection) error {
	h.node.SignalGuards(syscall.SIGCONT)
	return nil
}

func killPostmaster(ctx context.Context, h *injection) error {
	return retry(ctx, "a postmaster of "+h.node.Name, func() bool { return h.node.KillPostmaster() == nil })
}

// killBackend kills any process of the server: a client's, the checkpointer, a WAL sender, the
// startup process.
func killBackend(ctx context.Context, h *injection) error {
	return retry(ctx, "a backend of "+h.node.Name, func() bool {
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

func killHost(ctx context.Context, h *injection) error { return h.node.KillHost(ctx) }

func cutHost(_ context.Context, h *injection) error { return h.node.Partition() }

func reconnectHost(_ context.Context, h *injection) error { return h.node.Heal() }

func wipeData(ctx context.Context, h *injection) error { return h.node.Wipe(ctx) }

// directions describes the directions of a network cut in the results.
var directions = [3]string{"both ways", "what it sends", "what it is sent"}

// direction returns the direction of a network cut, as an index into directions.
func (h *injection) direction() int { return h.Roll % len(directions) }

// cut drops packets between the node and other. nil stands for the host of the store and the
// clients.
func (h *injection) cut(other *testcluster.Node) (err error) {
	h.reply = directions[h.direction()]
	if h.direction() != 2 {
		err = h.s.c.Drop(h.node, other)
	}
	if h.direction() != 1 {
		err = errors.Join(err, h.s.c.Drop(other, h.node))
	}
	return err
}

func (h *injection) reconnect(other *testcluster.Node) error {
	return errors.Join(h.s.c.Deliver(h.node, other), h.s.c.Deliver(other, h.node))
}

func (h *injection) eachOther(do func(*testcluster.Node) error) (err error) {
	for _, n := range h.s.c.Nodes {
		if n != h.node {
			err = errors.Join(err, do(n))
		}
	}
	return err
}

func cutMembers(_ context.Context, h *injection) error       { return h.eachOther(h.cut) }
func reconnectMembers(_ context.Context, h *injection) error { return h.eachOther(h.reconnect) }

// peer is the other end of a link.
func (h *injection) peer() *testcluster.Node {
	return h.s.nodeAt(h.Node + 1 + h.Roll/3%(clusterSize-1))
}

func cutLink(_ context.Context, h *injection) error       { return h.cut(h.peer()) }
func reconnectLink(_ context.Context, h *injection) error { return h.reconnect(h.peer()) }

func cutStore(_ context.Context, h *injection) error       { return h.cut(nil) }
func reconnectStore(_ context.Context, h *injection) error { return h.reconnect(nil) }

// storeServers returns the one store server that a fault hits, or nil for all.
func (h *injection) storeServers() []int {
	if n := h.s.c.Store.Servers(); h.Roll%2 == 0 {
		return []int{h.Roll / 2 % n}
	}
	return nil
}

func killStore(ctx context.Context, h *injection) error {
	return h.s.c.Store.Kill(ctx, h.storeServers()...)
}

func startStore(ctx context.Context, h *injection) error { return h.s.c.Store.Start(ctx) }

func freezeStore(_ context.Context, h *injection) error {
	return h.s.c.Store.Freeze(h.storeServers()...)
}

func thawStore(_ context.Context, h *injection) error { return h.s.c.Store.Thaw(h.storeServers()...) }

func switchOver(ctx context.Context, h *injection) error {
	body := map[string]any{"leader": h.s.leader.Name}
	if h.Roll%2 == 0 {
		body["candidate"] = h.standby().Name
	}
	return h.request(ctx, h.s.leader, http.MethodPost, "/switchover", body)
}

func failOver(ctx context.Context, h *injection) error {
	return h.request(ctx, h.s.leader, http.MethodPost, "/failover", map[string]any{"candidate": h.standby().Name})
}

func restartServer(ctx context.Context, h *injection) error {
	return h.request(ctx, h.node, http.MethodPost, "/restart", map[string]any{})
}

func cancelClients(ctx context.Context, h *injection) error {
	return h.signalClients(ctx, "pg_cancel_backend")
}
func terminateClients(ctx context.Context, h *injection) error {
	return h.signalClients(ctx, "pg_terminate_backend")
}

// signalClients calls an SQL function for all clients of a server, including the agent, until the
// fault ends. Errors are ignored, because a server that is down has no clients.
func (h *injection) signalClients(ctx context.Context, function string) error {
	ctx, cancel := context.WithTimeout(ctx, h.For)
	defer cancel()
	tick := time.NewTicker(50 * time.Millisecond)
	defer tick.Stop()
	for {
		_, _ = h.s.c.SQL(ctx, h.node, "select "+function+
			"(pid) from pg_stat_activity where backend_type = 'client backend' and pid <> pg_backend_pid()")
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
	}
}

// nothingToUndo is the end action of a fault that stops by itself after its duration.
func nothingToUndo(context.Context, *injection) error { return nil }

// standby returns a node that was not the leader when the round began.
func (h *injection) standby() *testcluster.Node { return h.s.nodeAt(1 + h.Roll/2%(clusterSize-1)) }

// settingChanges are the changes that an operator makes. Some need a reload, some a restart, and
// some a new session in the store. Each has two values, so that a patch can really change it.
var settingChanges = []func(value int) map[string]any{
	func(v int) map[string]any { return parameterPatch("work_mem", fmt.Sprintf("%dMB", 4+v)) },
	func(v int) map[string]any { return parameterPatch("max_connections", 100+10*v) },
	func(v int) map[string]any { return map[string]any{"ttl": 5 + v} },
	func(v int) map[string]any { return map[string]any{"maximum_lag_on_failover": 1<<20 + v} },
}

func parameterPatch(name string, value any) map[string]any {
	return map[string]any{"postgresql": map[string]any{"parameters": map[string]any{name: value}}}
}

// syncSettingChanges change what synchronous replication waits for.
var syncSettingChanges = []func(value int) map[string]any{
	func(v int) map[string]any { return map[string]any{"synchronous_node_count": 1 + v} },
	func(v int) map[string]any { return map[string]any{"maximum_lag_on_syncnode": 1<<20 - 1 + v} },
	func(v int) map[string]any { return map[string]any{"synchronous_mode": []any{true, "quorum"}[v]} },
}

func changeSetting(ctx context.Context, h *injection) error {
	settings := settingChanges
	if h.s.mode.name != asynchronous {
		settings = slices.Concat(settings, syncSettingChanges)
	}
	change := settings[h.Roll%len(settings)](h.Roll / len(settings) % 2)
	if err := h.request(ctx, h.node, http.MethodPatch, "/config", change); err != nil {
		return err
	}
	if err := h.node.Reload(); !errors.Is(err, os.ErrProcessDone) {
		return err
	}
	return nil
}

// request sends an operator's request to a node, and retries while there is no response. It accepts
// any status code: record.measure decides when the request had to succeed.
func (h *injection) request(ctx context.Context, n *testcluster.Node, method, path string, body map[string]any) error {
	var code int
	var reply string
	err := retry(ctx, "an answer of "+n.Name, func() bool {
		var err error
		code, reply, err = n.RESTWithoutTimeout(ctx, method, path, body)
		return err == nil
	})
	h.reply = fmt.Sprintf("%d %s", code, reply)
	if path == "/config" && code == http.StatusOK {
		h.reply = "200"
	}
	return err
}

// retry calls try until it succeeds. The target of a fault may still be starting, or its host may
// be down because of the other fault.
func retry(ctx context.Context, what string, try func() bool) error {
	ctx, cancel := context.WithTimeoutCause(ctx, time.Minute, errors.New("a minute has passed"))
	defer cancel()
	if err := harness.Poll(ctx, 20*time.Millisecond, try); err != nil {
		return fmt.Errorf("%w while there was not %s", err, what)
	}
	return nil
}
