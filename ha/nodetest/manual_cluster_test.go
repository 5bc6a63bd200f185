package nodetest_test

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/memory"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/ha/nodetest"
)

// manualClock is an ha.Clock that moves only when the test advances it.
type manualClock struct {
	mu     sync.Mutex
	now    time.Time
	timers map[chan struct{}]time.Time
}

func (c *manualClock) Now() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.now
}

func (c *manualClock) At(t time.Time) (<-chan struct{}, func()) {
	fired := make(chan struct{})
	c.mu.Lock()
	defer c.mu.Unlock()
	if t.After(c.now) {
		c.timers[fired] = t
	} else {
		close(fired)
	}
	return fired, func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		delete(c.timers, fired)
	}
}

func (c *manualClock) advance(d time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.now = c.now.Add(d)
	for fired, at := range c.timers {
		if !at.After(c.now) {
			close(fired)
			delete(c.timers, fired)
		}
	}
}

// cluster is a set of nodes on a manualClock. The bubble around it only detects when all goroutines
// are blocked: its own time never moves.
type cluster struct {
	*nodetest.Network
	t       *testing.T
	clock   *manualClock
	store   *memory.Store
	admin   *dcs.Client
	config  string // the dynamic configuration at bootstrap
	members map[string]*member

	adjust func(*ha.Config) // called for each new node, unless nil
}

type member struct {
	*ha.Node
	backend *memory.Backend
	cancel  context.CancelFunc
	done    chan error // receives the result of Run
}

// inCluster runs test with a cluster that has no nodes yet.
func inCluster(t *testing.T, config string, test func(*testing.T, *cluster)) {
	synctest.Test(t, func(t *testing.T) {
		clock := &manualClock{
			now:    time.Date(2040, 1, 1, 0, 0, 0, 0, time.UTC),
			timers: map[chan struct{}]time.Time{},
		}
		store := memory.New(memory.Options{Now: clock.Now})
		c := &cluster{
			Network: nodetest.NewNetwork(clock),
			t:       t,
			clock:   clock,
			store:   store,
			admin:   dcs.NewClient(store.Backend(), dcs.Options{Scope: "main"}),
			config:  config,
			members: map[string]*member{},
		}
		defer func() {
			for _, name := range slices.Sorted(maps.Keys(c.members)) {
				c.stop(name)
			}
		}()
		test(t, c)
	})
}

func (c *cluster) start(name string) {
	c.t.Helper()
	host, backend := c.Host(name), c.store.Backend()
	client := dcs.NewClient(backend, dcs.Options{Scope: "main", Name: name})
	cfg := ha.Config{
		Name:            name,
		Scope:           "main",
		ConnURL:         "postgres://" + name + ":5432/postgres",
		APIURL:          "http://" + name + ":8008/patroni",
		BootstrapConfig: []byte(c.config),
		Parse:           func(raw []byte) (ha.Settings, error) { return ha.Merge(ha.DefaultSettings(), raw) },
		Clock:           c.clock,
		Store:           client,
		Postgres:        host.Postgres(),
		Peers:           host.Peers(),
		Fence:           ha.Unfenced{},
	}
	if c.adjust != nil {
		c.adjust(&cfg)
	}
	node, err := ha.NewNode(cfg)
	if err != nil {
		c.t.Fatal(err)
	}
	host.Serve(node)
	ctx, cancel := context.WithCancel(context.Background())
	m := &member{Node: node, backend: backend, cancel: cancel, done: make(chan error, 1)}
	c.members[name] = m
	go func() {
		err := node.Run(ctx)
		_ = client.Close(context.Background()) // fails if the store was cut off
		m.done <- errors.Join(err, backend.Close())
	}()
}

// startAll lets the first node bootstrap, and waits until the others stream from it.
func (c *cluster) startAll(leader string, standbys ...string) {
	c.t.Helper()
	c.start(leader)
	c.waitForLeader(leader)
	for _, name := range standbys {
		c.start(name)
	}
	c.waitForLeader(leader)
}

func (c *cluster) stop(name string) {
	c.t.Helper()
	m := c.members[name]
	m.cancel()
	c.waitFor("the shutdown of "+name, func() bool { return len(m.done) > 0 })
	delete(c.members, name)
	if err := <-m.done; err != nil {
		c.t.Errorf("shut down %s: %v", name, err)
	}
}

func (c *cluster) cutOffStore(name string) {
	c.members[name].backend.Inject(func(memory.Op) memory.Fate { return memory.RequestLost })
}

func (c *cluster) powerOff(name string) {
	c.t.Helper()
	c.cutOffStore(name)
	c.Host(name).PowerOff()
	c.stop(name)
}

// advance moves the clock in small steps, and lets the nodes finish their work after each.
func (c *cluster) advance(d time.Duration) {
	const step = 10 * time.Millisecond
	for range d / step {
		c.clock.advance(step)
		c.store.Tick()
		synctest.Wait()
	}
}

func (c *cluster) waitFor(what string, isTrue func() bool) {
	c.t.Helper()
	deadline := c.clock.Now().Add(5 * time.Minute)
	for synctest.Wait(); !isTrue(); c.advance(10 * time.Millisecond) {
		if c.clock.Now().After(deadline) {
			for name, m := range c.members {
				c.t.Logf("%s: %+v", name, m.Status().Reason)
			}
			c.t.Fatalf("timed out waiting for %s", what)
		}
	}
}

func (c *cluster) isWritable(name string) bool {
	m := c.members[name]
	return m.Status().Writable(m.Now())
}

// waitForLeader waits until leader accepts writes, and all other nodes follow it.
func (c *cluster) waitForLeader(leader string) {
	c.t.Helper()
	c.waitFor(leader+" to lead", func() bool {
		for name, m := range c.members {
			s := m.Status()
			if name != leader && (s.Reason.Rule != "follow.idle" || s.Cluster.LeaderName() != leader) {
				return false
			}
		}
		return c.isWritable(leader)
	})
}

func (c *cluster) write(name string, row int) {
	c.t.Helper()
	if err := c.Host(name).Write(row); err != nil {
		c.t.Fatal(err)
	}
}

// expectRows checks the data of every running node.
func (c *cluster) expectRows(want ...int) {
	c.t.Helper()
	for name := range c.members {
		if got := c.Host(name).Rows(); !slices.Equal(got, want) {
			c.t.Errorf("%s has rows %v, want %v", name, got, want)
		}
	}
}

func (c *cluster) requestSwitchover(leader, candidate string) {
	c.t.Helper()
	if err := c.admin.PutFailover(c.t.Context(), 0, dcs.Failover{Leader: leader, Candidate: candidate}); err != nil {
		c.t.Fatal(err)
	}
}
