//go:build linux

package soak

import (
	"context"
	"errors"
	"net"
	"os"
	"syscall"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/fault"
)

// The faults here hit only the store. Server i of the embedded etcd is the child process of the
// agent of member i, and that agent keeps running.

var allServers = []int{0, 1, 2}

// serversLost kills servers, and ends when all of them serve requests again.
func (c *cluster) serversLost(servers ...int) fault.Fault {
	if c.store != nil {
		return fault.StoreKilled(servers...)
	}
	// An agent restarts its etcd, which fails while etcd cannot open its database.
	setMode := func(mode os.FileMode) fault.Step {
		return c.onEmbedded(servers, func(m *member) error { return os.Chmod(etcdDatabase(m), mode) })
	}
	restarted := c.serversRestarted(servers...)
	return fault.Fault{
		Begin: fault.Sequence(setMode(0), restarted.Begin), End: fault.Sequence(setMode(0o600), restarted.End),
	}
}

// serversRestarted is serversLost for a fault that ends at once.
func (c *cluster) serversRestarted(servers ...int) fault.Fault {
	if c.store != nil {
		return fault.StoreKilled(servers...)
	}
	return fault.Fault{Begin: c.signalEmbedded(servers, syscall.SIGKILL), End: onNoNode(c.AwaitEtcdMembers)}
}

func (c *cluster) serversFrozen(servers ...int) fault.Fault {
	if c.store != nil {
		return fault.StoreFrozen(servers...)
	}
	return fault.Fault{
		Begin: c.signalEmbedded(servers, syscall.SIGSTOP), End: c.signalEmbedded(servers, syscall.SIGCONT),
	}
}

func (c *cluster) signalEmbedded(servers []int, sig syscall.Signal) fault.Step {
	return c.onEmbedded(servers, func(m *member) error { return m.SignalEtcd(sig) })
}

func (c *cluster) onEmbedded(servers []int, do func(*member) error) fault.Step {
	return fault.Do(func() (err error) {
		for _, i := range servers {
			err = errors.Join(err, do(c.machines[i]))
		}
		return err
	})
}

// cutFromStore is a firewall between a member and the store. On Consul, the member loses its Consul
// agent. The embedded etcd of that host is cut off too.
func (c *cluster) cutFromStore(m *member) fault.Fault {
	var ports []string
	for _, address := range c.StoreHosts(m.Node) {
		_, port, _ := net.SplitHostPort(address) // the harness has joined them
		ports = append(ports, port)
	}
	if c.store == nil {
		ports = append(ports, "2380")
	}
	return fault.Fault{
		Begin: fault.Do(func() error { return m.DropPorts(ports...) }),
		End:   fault.Do(func() error { return m.DeliverPorts(ports...) }),
	}
}

func onNoNode(do step) fault.Step {
	return func(ctx context.Context, _ *testcluster.Node) error { return do(ctx) }
}

// duringStoreFault writes the fault's beginning and end into the diary.
func (c *cluster) duringStoreFault(f fault.Fault, steps ...step) step {
	return func(ctx context.Context) error {
		c.logf("FAULT of the store")
		defer c.logf("REPAIRED")
		return f.During(ctx, c.Turn.Leader.Node, onNoNode(sequence(steps...)))
	}
}

// connectToStore lets the harness send its own requests to the embedded etcd.
func (c *cluster) connectToStore(context.Context) error {
	if embedded, ok := c.Store.(*testcluster.EmbedEtcd); ok {
		return embedded.UseSecret(setting(c.Members[0], "tls.secret"))
	}
	return nil
}

// storeLeader waits for the server that leads the others.
func (c *cluster) storeLeader(ctx context.Context) (leader int, err error) {
	err = c.Await(ctx, "the store to have a leader", func(ctx context.Context) (err error) {
		leader, err = c.Store.Leader(ctx)
		return err
	})
	return leader, err
}
