//go:build linux

package testcluster

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/launcher"
	"github.com/tanist-ha/tanist/internal/testing/testtools"
)

// Kind is a kind of store, by the name that operators give it.
type Kind string

// The kinds of stores that a cluster can have.
const (
	EtcdStore      Kind = "etcd"
	EmbedEtcdStore Kind = "embedetcd" // in the agents
	ConsulStore    Kind = "consul"
	ZooKeeperStore Kind = "zookeeper"
)

// Kinds lists all kinds of stores.
var Kinds = []Kind{EtcdStore, EmbedEtcdStore, ConsulStore, ZooKeeperStore}

// Store is the store of a cluster, of any kind: real servers that can be killed, frozen, wiped and
// queried. Servers are numbered from 0. A method that takes servers acts on all of them if none is
// given.
type Store interface {
	// Servers counts the servers.
	Servers() int
	// Addresses lists the host:port at which clients reach each server.
	Addresses() []string
	// Section returns the store's section in the configuration of an agent that uses these
	// addresses.
	Section(n *Node, addresses []string) (name string, value map[string]any)
	// Start starts the servers that are not running, and returns when all are ready.
	Start(ctx context.Context) error
	// Leader finds the server that leads the others.
	Leader(ctx context.Context) (int, error)
	// Kill ends servers with SIGKILL. Their data stays.
	Kill(ctx context.Context, servers ...int) error
	// Freeze suspends servers. Their connections stay open but get no replies, and the TTLs of
	// sessions keep running.
	Freeze(servers ...int) error
	// Thaw resumes frozen servers.
	Thaw(servers ...int) error
	// Wipe removes the data of stopped servers.
	Wipe(servers ...int) error

	// Get reads one key, and returns nil if there is none. Like the other requests, it goes to any
	// server that responds and is served by the store's current leader.
	Get(ctx context.Context, key string) (*KV, error)
	// Put writes a key without a session, as an operator does.
	Put(ctx context.Context, key, value string) error
	// Delete removes one key.
	Delete(ctx context.Context, key string) error
	// SessionTTL returns the TTL that the store granted to a session, or 0 if there is no such
	// session.
	SessionTTL(ctx context.Context, session string) (time.Duration, error)
	// EndSession ends another client's session, as an operator does. This deletes the session's
	// keys.
	EndSession(ctx context.Context, session string) error

	// Traffic returns what one server has served since its start, from its own counters. For etcd
	// and Consul, this request itself is not counted.
	Traffic(ctx context.Context, server int) (Traffic, error)

	close()
}

// KV is one key of the store.
type KV struct {
	Key, Value string
	Session    string // in the format of the store's own tool; empty if none
}

// Traffic counts what a server has done for its clients.
type Traffic struct {
	Requests       float64
	ByMethod       map[string]float64
	Sent, Received float64 // bytes to and from clients
	NoBytes        bool    // the server does not count bytes
}

// newStore configures the store that the options select. It starts no server.
func (c *Cluster) newStore() (Store, error) {
	if c.Servers == 0 {
		c.Servers = 1
	}
	switch c.Kind {
	case EtcdStore:
		var err error
		c.Etcd, err = c.newEtcd()
		return c.Etcd, err
	case EmbedEtcdStore:
		return c.newEmbedEtcd()
	case ConsulStore:
		return c.newConsul()
	case ZooKeeperStore:
		return c.newZooKeeper()
	case ConfigMapsStore, EndpointsStore:
		var err error
		c.Kubernetes, err = c.newKubernetes()
		return c.Kubernetes, err
	}
	return nil, fmt.Errorf("there is no store %q", c.Kind)
}

// StoreHosts returns the store addresses that node n uses.
func (c *Cluster) StoreHosts(n *Node) []string {
	all := c.Store.Addresses()
	if c.Kind == EmbedEtcdStore { // an agent uses its own member
		return all[n.index-1 : n.index]
	}
	if consul, ok := c.Store.(*Consul); ok && c.ConsulAgents {
		return consul.agents.Addresses()[n.index-1 : n.index]
	}
	if c.ServersOf == nil {
		return all
	}
	var mine []string
	for _, i := range c.ServersOf(n.index - 1) {
		mine = append(mine, all[i])
	}
	return mine
}

// OneEach is a ServersOf that gives each node its own server. Each server's counters then show the
// requests of one agent.
func OneEach(node int) []int { return []int{node} }

// storeHost describes where the store's servers run: next to the harness, as the cluster's user.
func (c *Cluster) storeHost() launcher.Host {
	return launcher.Host{
		Dir:       c.Dir,
		IP:        c.Address,
		FreePorts: func(n int) ([]int, error) { return freePorts(c.hub, c.Address, n) },
		Dial:      c.Dial,
		Chown:     c.chownToUser,
		FindTool:  func(name string) (string, error) { return testtools.Install(name, c.Programs.Dir) },
	}
}

// storeRequestTimeout limits a request to one server, which may be dead or frozen.
const storeRequestTimeout = 2 * time.Second

// tryEachServer sends a request to one server after the other, until one responds.
func tryEachServer[T any](
	ctx context.Context, addresses []string, request func(ctx context.Context, address string) (T, error),
) (response T, err error) {
	var errs []string
	for _, a := range addresses {
		attempt, cancel := context.WithTimeout(ctx, storeRequestTimeout)
		response, err = request(attempt, a)
		cancel()
		if err == nil {
			return response, nil
		}
		errs = append(errs, a+": "+err.Error())
	}
	return response, fmt.Errorf("no server of the store answers: %s", strings.Join(errs, "; "))
}
