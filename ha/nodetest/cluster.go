package nodetest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/memory"
	"github.com/tanist-ha/tanist/ha"
)

const defaultScope = "main"

// Options configure a [Cluster]. All fields are optional.
type Options struct {
	Scope string // the cluster's name; the default is "main"
	// Members are the names of the nodes. The first bootstraps the cluster and leads it, and the
	// others clone it. The default is a, b and c.
	Members []string
	// Config is the dynamic configuration at bootstrap, as JSON. It overrides ha.DefaultSettings.
	// Strict synchronous mode is {"synchronous_mode": true, "synchronous_mode_strict": true}.
	Config string
	// Store holds the keys, in dcs.DefaultNamespace. Clusters with different scopes can share one.
	// The default is a new store.
	Store *memory.Store
	// REST makes each node serve its REST API on a free port of 127.0.0.1, without authentication,
	// and publish that as its api_url. Such a cluster must run in real time, outside of
	// synctest.Test. [Cluster.Operate] does not need it.
	REST bool
	// Adjust may change the configuration of each node before it starts, for example its Rules,
	// Parse or OnRole. It must leave the name, the scope and the addresses as they are, and must
	// keep the keys in Options.Store. For a backend of your own, see [Network].
	Adjust func(*ha.Config)
}

// Cluster is a set of running nodes, with their hosts and their store. Its methods must not be
// called concurrently. Its nodes, hosts and store are safe for concurrent use.
type Cluster struct {
	options Options
	network *Network
	backend *memory.Backend
	backups backupTool
	members map[string]*member // those that run
	// apiAddresses are where the members last served their REST APIs, by name.
	apiAddresses map[string]string

	mu         sync.Mutex            // guards memoryAPIs, which operations read
	memoryAPIs map[string]*memoryAPI // by address; those of stopped members refuse connections
}

// StartCluster starts a node for each member, and returns when the first one accepts writes and the
// others stream from it. ctx limits only that wait: the nodes run until [Cluster.Close].
func StartCluster(ctx context.Context, o Options) (*Cluster, error) {
	o.Scope, o.Config = cmp.Or(o.Scope, defaultScope), cmp.Or(o.Config, "{}")
	if len(o.Members) == 0 {
		o.Members = []string{"a", "b", "c"}
	}
	if o.Store == nil {
		o.Store = memory.New(memory.Options{})
	}
	c := &Cluster{
		options:      o,
		network:      NewNetwork(Clock{}),
		backend:      o.Store.Backend(),
		members:      map[string]*member{},
		apiAddresses: map[string]string{},
		memoryAPIs:   map[string]*memoryAPI{},
	}
	for _, names := range [][]string{o.Members[:1], o.Members[1:]} {
		if err := c.startAndWait(ctx, names); err != nil {
			return nil, errors.Join(fmt.Errorf("start the cluster %s: %w", o.Scope, err), c.Close())
		}
	}
	return c, nil
}

func (c *Cluster) startAndWait(ctx context.Context, names []string) error {
	for _, name := range names {
		if err := c.Start(name); err != nil {
			return err
		}
	}
	_, err := c.WaitForLeader(ctx, c.options.Members[0])
	return err
}

// Backend returns a connection to the store, for the code under test. Close closes it.
func (c *Cluster) Backend() dcs.Backend { return c.backend }

// Client returns an operator's client for the keys of the cluster. It needs no closing.
func (c *Cluster) Client() *dcs.Client {
	return dcs.NewClient(c.backend, dcs.Options{Scope: c.options.Scope})
}

// Host returns the machine of a member, to write and read rows.
func (c *Cluster) Host(name string) *Host { return c.network.Host(name) }

// Node returns the node of a member, or nil if it does not run.
func (c *Cluster) Node(name string) *ha.Node {
	if m := c.members[name]; m != nil {
		return m.node
	}
	return nil
}

// Start powers on the named host and runs a new node on it. A new name adds a member. It does not
// wait for the server: see [Cluster.WaitForLeader].
func (c *Cluster) Start(name string) error {
	if c.members[name] != nil {
		return fmt.Errorf("start node %s: it is already running", name)
	}
	m, err := c.startMember(name)
	if err != nil {
		return fmt.Errorf("start node %s: %w", name, err)
	}
	c.members[name] = m
	return nil
}

// Stop shuts a node and its server down cleanly. A leader hands over first. If the node had ended
// by itself, the error says why.
func (c *Cluster) Stop(name string) error {
	m := c.members[name]
	if m == nil {
		return fmt.Errorf("stop node %s: it is not running", name)
	}
	delete(c.members, name)
	if err := m.stop(); err != nil {
		return fmt.Errorf("stop node %s: %w", name, err)
	}
	return nil
}

// PowerOff simulates the loss of a member's machine. Its keys stay in the store until they expire,
// so a failover takes about ttl.
func (c *Cluster) PowerOff(name string) error {
	m := c.members[name]
	if m == nil {
		return fmt.Errorf("power off node %s: it is not running", name)
	}
	m.cutOffStore()
	c.Host(name).PowerOff()
	return c.Stop(name)
}

// Close stops all nodes. The leader is the last, so that it does not hand over.
func (c *Cluster) Close() error {
	var errs []error
	for _, stopsLeader := range []bool{false, true} {
		for _, name := range slices.Sorted(maps.Keys(c.members)) {
			if node := c.Node(name); stopsLeader || !node.Status().Leads(node.Now()) {
				errs = append(errs, c.Stop(name))
			}
		}
	}
	return errors.Join(append(errs, c.backend.Close())...)
}
