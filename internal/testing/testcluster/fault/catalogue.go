//go:build linux

package fault

import (
	"context"
	"errors"
	"fmt"
	"syscall"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
)

type node = testcluster.Node

// Faults of processes. Each hits only what it names.
var (
	AgentKilled      = Fault{blocking((*node).KillAgent), startAgent}
	AgentFrozen      = Fault{instant((*node).FreezeAgent), instant((*node).ThawAgent)}
	AgentStopped     = Fault{blocking((*node).Stop), startAgent}
	GuardsKilled     = Fault{Begin: killGuards}
	GuardsFrozen     = Fault{freezeGuards, thawGuards}
	PostmasterKilled = Fault{Begin: signalServer(syscall.SIGKILL)}
	PostmasterFrozen = Fault{signalServer(syscall.SIGSTOP), signalServer(syscall.SIGCONT)}
	ReplayPaused     = Fault{SQL("select pg_wal_replay_pause()"), SQL("select pg_wal_replay_resume()")}
)

// Faults of a whole host.
var (
	HostKilled = Fault{blocking((*node).KillHost), startAgent}
	HostFrozen = Fault{blocking((*node).FreezeHost), instant((*node).ThawHost)}
	HostCut    = Fault{instant((*node).Partition), instant((*node).Heal)}
	DataWiped  = Fault{blocking((*node).Wipe), startAgent}
	// HostLost is a loss of power. Where the layout allows it, no connection is reset.
	HostLost = Fault{Sequence(cutIfPossible, HostKilled.Begin), Sequence(HostCut.End, startAgent)}
)

// Direction says which packets of a link vanish, as seen from the node.
type Direction string

const (
	BothWays Direction = "both ways"
	Outgoing Direction = "what it sends"
	Incoming Direction = "what it is sent"
)

// LinksCut drops packets between the node and peers. A nil peer is the host of store and clients.
func LinksCut(d Direction, peers ...*testcluster.Node) Fault {
	each := func(set func(c *testcluster.Cluster, from, to *node) error) Step {
		return func(_ context.Context, n *node) (err error) {
			for _, peer := range peers {
				if d != Incoming {
					err = errors.Join(err, set(n.Cluster(), n, peer))
				}
				if d != Outgoing {
					err = errors.Join(err, set(n.Cluster(), peer, n))
				}
			}
			return err
		}
	}
	return Fault{each((*testcluster.Cluster).Drop), each((*testcluster.Cluster).Deliver)}
}

// StoreKilled kills these servers of the store, or all.
func StoreKilled(servers ...int) Fault {
	return Fault{
		func(ctx context.Context, n *node) error { return n.Cluster().Store.Kill(ctx, servers...) },
		func(ctx context.Context, n *node) error { return n.Cluster().Store.Start(ctx) },
	}
}

// StoreFrozen freezes these servers of the store, or all. Connections stay open, requests get no
// response, and leases expire.
func StoreFrozen(servers ...int) Fault {
	return Fault{
		func(_ context.Context, n *node) error { return n.Cluster().Store.Freeze(servers...) },
		func(_ context.Context, n *node) error { return n.Cluster().Store.Thaw(servers...) },
	}
}

// DiskFull leaves no room on d.
func DiskFull(d *testcluster.Disk) Fault { return Fault{Do(d.Fill), Do(d.Free)} }

// DiskHangs blocks all writes to d.
func DiskHangs(d *testcluster.Disk) Fault { return Fault{Do(d.Freeze), Do(d.Thaw)} }

func instant(method func(*node) error) Step {
	return func(_ context.Context, n *node) error { return method(n) }
}

func blocking(method func(*node, context.Context) error) Step {
	return func(ctx context.Context, n *node) error { return method(n, ctx) }
}

func signalServer(sig syscall.Signal) Step {
	return func(_ context.Context, n *node) error { return n.SignalServer(sig) }
}

func startAgent(_ context.Context, n *node) error { return StartAgents(n) }

func cutIfPossible(_ context.Context, n *node) error {
	if n.Cluster().Layout != testcluster.Namespaces {
		return nil
	}
	return n.Partition()
}

func killGuards(_ context.Context, n *node) error {
	if n.SignalGuards(syscall.SIGKILL) == 0 {
		return fmt.Errorf("%s has no guard", n.Name)
	}
	return nil
}

func freezeGuards(_ context.Context, n *node) error {
	if frozen, err := n.FreezeGuards(); err != nil || frozen > 0 {
		return err
	}
	return fmt.Errorf("%s has no guard", n.Name)
}

func thawGuards(_ context.Context, n *node) error {
	n.SignalGuards(syscall.SIGCONT)
	return nil
}
