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
	"github.com/tanist-ha/tanist/internal/testing/testcluster/fault"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/procs"
)

// action begins or ends a fault on a running cluster.
type action func(ctx context.Context, h *injection) error

// injection is a fault that is being injected.
type injection struct {
	planned
	s     *cluster
	node  *testcluster.Node
	at    time.Duration // when it began, in the ledger's time
	reply string        // of a command
}

// choice picks the fault for an injection.
type choice func(*injection) fault.Fault

func always(f fault.Fault) choice { return func(*injection) fault.Fault { return f } }

// onceRunning is for a fault of a process that the round's other fault may kill, before or after.
func onceRunning(f fault.Fault) choice {
	return always(fault.Fault{
		Begin: func(ctx context.Context, n *testcluster.Node) error {
			return retry(ctx, "such a process on "+n.Name, func() bool { return f.Begin(ctx, n) == nil })
		},
		End: func(ctx context.Context, n *testcluster.Node) error {
			if err := fault.Sequence(f.End)(ctx, n); !errors.Is(err, os.ErrProcessDone) {
				return err
			}
			return nil
		},
	})
}

// own is a fault that only this campaign plays. end may be nil.
func own(begin, end action) choice {
	return func(h *injection) (f fault.Fault) {
		f.Begin = func(ctx context.Context, _ *testcluster.Node) error { return begin(ctx, h) }
		if end != nil {
			f.End = func(ctx context.Context, _ *testcluster.Node) error { return end(ctx, h) }
		}
		return f
	}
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

// cut draws the direction in which the links to peers are cut.
func (h *injection) cut(peers ...*testcluster.Node) fault.Fault {
	d := []fault.Direction{fault.BothWays, fault.Outgoing, fault.Incoming}[h.Roll%3]
	h.reply = string(d)
	return fault.LinksCut(d, peers...)
}

func cutMembers(h *injection) fault.Fault { return h.cut(h.node.Others()...) }
func cutLink(h *injection) fault.Fault    { return h.cut(h.node.Others()[h.Roll/3%(clusterSize-1)]) }
func cutStore(h *injection) fault.Fault   { return h.cut(nil) }

// storeServers returns the one store server that a fault hits, or nil for all.
func (h *injection) storeServers() []int {
	if n := h.s.c.Store.Servers(); h.Roll%2 == 0 {
		return []int{h.Roll / 2 % n}
	}
	return nil
}

func killStore(h *injection) fault.Fault   { return fault.StoreKilled(h.storeServers()...) }
func freezeStore(h *injection) fault.Fault { return fault.StoreFrozen(h.storeServers()...) }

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
	for ; ctx.Err() == nil; _ = harness.Sleep(ctx, 50*time.Millisecond) {
		_, _ = h.s.c.SQL(ctx, h.node, "select "+function+
			"(pid) from pg_stat_activity where backend_type = 'client backend' and pid <> pg_backend_pid()")
	}
	return nil
}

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
