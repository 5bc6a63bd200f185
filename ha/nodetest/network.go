package nodetest

import (
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/pgmodel"
)

// Network is a set of hosts that can reach each other. It is safe for concurrent use, and so are
// its hosts.
type Network struct {
	clock ha.Clock

	mu       sync.Mutex // guards the fields below, the hosts and their servers; see update
	now      time.Time  // the servers' time: the clock's, or that of the event being run
	servers  pgmodel.Set
	hosts    []*Host
	events   []event        // sorted by time
	changed  chan struct{}  // closed and replaced when an event is added or a task makes progress
	commits  []commit       // of all hosts, in order
	majors   map[string]int // of upgraded data, by system identifier
	modelErr error          // the first violation that the model has reported
}

// event is a step that a server takes at a later time.
type event struct {
	at  time.Time
	run func()
}

// NewNetwork returns a network without hosts, whose servers use clock.
func NewNetwork(clock ha.Clock) *Network {
	n := &Network{clock: clock, changed: make(chan struct{}), majors: map[string]int{}}
	n.servers.MaxConnections = 100
	n.servers.Broken = func(format string, args ...any) {
		if n.modelErr == nil {
			n.modelErr = fmt.Errorf("the simulated servers are inconsistent: "+format, args...)
		}
	}
	return n
}

// Host returns the named host. The first call for a name creates it, powered on and with an empty
// data directory.
func (n *Network) Host(name string) (h *Host) {
	n.update(func() {
		if h = n.findHost(name); h != nil {
			return
		}
		h = &Host{network: n, name: name, exits: make(chan postgres.Exit, exitBuffer)}
		h.restores = &restoreIDs{switches: map[string]bool{}}
		h.server = n.servers.Add(modelHost{h})
		n.hosts = append(n.hosts, h)
	})
	return h
}

// update calls f with the lock held. It first runs the events that the clock has passed, each at
// its own time. That is why the network needs no goroutine of its own.
func (n *Network) update(f func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	now := n.clock.Now()
	for len(n.events) > 0 && !n.events[0].at.After(now) {
		e := n.events[0]
		n.events = n.events[1:]
		n.now = e.at
		e.run()
		n.replicate()
	}
	n.now = now
	f()
	n.replicate()
}

// The methods below need the lock.

// findHost returns nil if there is no such host.
func (n *Network) findHost(name string) *Host {
	for _, h := range n.hosts {
		if h.name == name {
			return h
		}
	}
	return nil
}

// schedule adds an event. Events with the same time run in the order in which they were added.
func (n *Network) schedule(at time.Time, run func()) {
	if at.Before(n.now) {
		at = n.now
	}
	i := slices.IndexFunc(n.events, func(e event) bool { return e.at.After(at) })
	if i < 0 {
		i = len(n.events)
	}
	n.events = slices.Insert(n.events, i, event{at: at, run: run})
	n.wakeTasks()
}

// wakeTasks makes each call of Run check its task and the time of the next event again.
func (n *Network) wakeTasks() {
	close(n.changed)
	n.changed = make(chan struct{})
}

// replicate gives each standby all the WAL that its upstream has.
func (n *Network) replicate() {
	for range n.hosts { // once for each level that a cascade can have
		for _, h := range n.hosts {
			h.server.Receive()
		}
	}
}
