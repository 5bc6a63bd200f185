//go:build linux

package route

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/harness"
	"github.com/tanist-ha/tanist/internal/testing/routetest"
	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/fault"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/judge"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/writers"
)

const (
	// renewalPeriod is that of the profile. A host is lost at a random moment within it.
	renewalPeriod = time.Second
	// roundTimeout bounds the loss of one host with its return.
	roundTimeout = time.Minute
)

// etcdStore is a separate or an embedded etcd. Its member i belongs to the host of node i.
type etcdStore interface {
	testcluster.Store
	MoveLeader(ctx context.Context, address string) error
}

// site is a cluster with the short ttl, and clients behind a PgBouncer.
type site struct {
	*testcluster.Cluster
	etcd    etcdStore
	ledger  *judge.Ledger
	clients int
	errors  int // of the clients, in the rounds so far
	out     io.Writer
}

// measureLostHosts plays all losses of hosts on a new cluster with one kind of store.
func (o options) measureLostHosts(
	ctx context.Context, env *harness.Env, kind testcluster.Kind, out, errOut io.Writer,
) error {
	if os.Getuid() != 0 {
		return errors.New("lost hosts need network namespaces (hint: run as root, or with -only planned)")
	}
	how := harness.WithShortTTL(testcluster.Options{Scope: "route", Kind: kind, Layout: testcluster.Namespaces})
	return env.WithCluster(ctx, "route", how, errOut, func(ctx context.Context, c *testcluster.Cluster) error {
		s, err := o.startSite(ctx, c, out)
		if err != nil {
			return err
		}
		var standbys []loss
		primaries, err := repeat(ctx, out, series{"primary's host", o.lost, 0, roundTimeout}, s.losePrimary)
		if err == nil {
			standbys, err = repeat(ctx, out, series{"standby's host", o.lostStandbys, 0, roundTimeout}, s.loseStandby)
		}
		return errors.Join(err, reportLosses(out, kind, primaries, standbys))
	})
}

func (o options) startSite(ctx context.Context, c *testcluster.Cluster, out io.Writer) (*site, error) {
	etcd, ok := c.Store.(etcdStore)
	if !ok {
		return nil, fmt.Errorf("the store %s is no etcd", c.Kind)
	}
	leader, err := prepare(ctx, c)
	if err != nil {
		return nil, err
	}
	starting, cancel := harness.WithTimeout(ctx, stepTimeout)
	defer cancel()
	if err := c.WaitTTL(starting, harness.ShortTTL); err != nil {
		return nil, err
	}
	b, err := routetest.StartPgBouncer(starting, c, "pool", "")
	if err != nil {
		return nil, err
	}
	cfg, err := c.ConnConfigAt(b.Host, b.Port, "postgres")
	if err != nil {
		return nil, err
	}
	s := &site{Cluster: c, etcd: etcd, clients: o.clients, out: out}
	if s.ledger, err = judge.NewLedger(starting, leader); err != nil {
		return nil, err
	}
	// The clients wait longer than a round, so only the pool can free them from a lost server.
	cfg.ConnectTimeout = 0
	a := writers.Application{Config: &cfg.Config, Clients: o.clients, Interval: o.interval(), Timeout: 2 * roundTimeout}
	return s, s.ledger.Start(ctx, writers.Options{Only: &a})
}

// losePrimary loses the primary's host, and brings it back when all clients commit again.
func (s *site) losePrimary(ctx context.Context) (l loss, err error) {
	primary, err := s.awaitReady(ctx)
	if err != nil {
		return l, err
	}
	if s.Kind == testcluster.EmbedEtcdStore {
		err = s.awaitEtcdLeaderElsewhere(ctx, primary)
	} else {
		err = s.moveEtcdLeader(ctx, s.standbyOf(primary)) // as the manual asks of an operator
	}
	if err != nil {
		return l, err
	}
	stopProbe := startProbe(ctx, s.Cluster, primary.Others())
	defer stopProbe()
	lostAt, err := s.loseHost(ctx, primary)
	if err != nil {
		return l, err
	}
	back, err := s.awaitCommits(ctx)
	if err != nil {
		return l, err
	}
	successor, err := s.WaitLeader(ctx, primary)
	if err != nil {
		return l, err
	}
	if err := s.measure(ctx, &l, successor, lostAt); err != nil {
		return l, err
	}
	probed := stopProbe()
	if len(probed) == 0 {
		return l, errors.New("the probe has not written to the new primary")
	}
	l.afterPromotion = back.Sub(probed[0])
	fmt.Fprintf(s.out, "%s: %s\n", s.Kind, l)
	return l, s.reviveHost(ctx, primary)
}

// loseStandby loses a standby's host that leads etcd, and watches the primary for more than a ttl.
func (s *site) loseStandby(ctx context.Context) (l loss, err error) {
	primary, err := s.awaitReady(ctx)
	if err != nil {
		return l, err
	}
	standby := s.standbyOf(primary)
	if err := s.moveEtcdLeader(ctx, standby); err != nil {
		return l, err
	}
	before, _ := primary.Postmaster()
	lostAt, err := s.loseHost(ctx, standby)
	if err != nil {
		return l, err
	}
	if err := harness.Sleep(ctx, harness.ShortTTL+renewalPeriod); err != nil {
		return l, err
	}
	if after, _ := primary.Postmaster(); after != before || primary.HealthStatus(ctx, "/primary") != http.StatusOK {
		return l, fmt.Errorf("%s was demoted after the loss of %s", primary.Name, standby.Name)
	}
	if err := s.measure(ctx, &l, primary, lostAt); err != nil {
		return l, err
	}
	fmt.Fprintf(s.out, "%s: %s\n", s.Kind, l)
	return l, s.reviveHost(ctx, standby)
}

// awaitReady waits until the cluster has recovered from the last round, and returns its primary.
func (s *site) awaitReady(ctx context.Context) (*testcluster.Node, error) {
	primary, err := s.WaitHealthy(ctx)
	if err != nil {
		return nil, err
	}
	err = testcluster.Await(ctx, "/failsafe lists all members", func(ctx context.Context) error {
		kv, err := s.etcd.Get(ctx, s.Key("failsafe"))
		if err != nil || kv == nil || strings.Count(kv.Value, "://") != len(s.Nodes) {
			return errors.Join(err, fmt.Errorf("it is %v", kv))
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	_, err = s.awaitCommits(ctx)
	return primary, err
}

func (s *site) standbyOf(primary *testcluster.Node) *testcluster.Node {
	return primary.Others()[rand.N(len(s.Nodes)-1)]
}

// awaitEtcdLeaderElsewhere waits for what the primary's agent does by itself.
func (s *site) awaitEtcdLeaderElsewhere(ctx context.Context, primary *testcluster.Node) error {
	return testcluster.Await(ctx, "etcd's leadership leaves the primary's host", func(ctx context.Context) error {
		i, err := s.etcd.Leader(ctx)
		if err == nil && s.Nodes[i] == primary {
			err = errors.New("it is still there")
		}
		return err
	})
}

func (s *site) moveEtcdLeader(ctx context.Context, to *testcluster.Node) error {
	return testcluster.Await(ctx, "etcd's leadership moves to "+to.Name, func(ctx context.Context) error {
		return s.etcd.MoveLeader(ctx, s.etcd.Addresses()[slices.Index(s.Nodes, to)])
	})
}

// loseHost silences a host with its member of etcd: no packet leaves it, not even a reset. It first
// lets a renewal pass, as a new leader of etcd gives each lease an election timeout more.
func (s *site) loseHost(ctx context.Context, n *testcluster.Node) (at time.Time, err error) {
	if err := harness.Sleep(ctx, renewalPeriod+rand.N(renewalPeriod)); err != nil {
		return at, err
	}
	at = time.Now()
	if err := n.Partition(); err != nil {
		return at, err
	}
	if s.Kind == testcluster.EtcdStore {
		if err := s.etcd.Freeze(slices.Index(s.Nodes, n)); err != nil {
			return at, err
		}
	}
	return at, n.KillHost(ctx)
}

// reviveHost starts all of a lost host again, as after a reboot.
func (s *site) reviveHost(ctx context.Context, n *testcluster.Node) error {
	if s.Kind == testcluster.EtcdStore {
		if err := fault.StoreKilled(slices.Index(s.Nodes, n)).During(ctx, n); err != nil {
			return err
		}
	}
	return fault.HostLost.End(ctx, n)
}

// measure fills in what the clients have seen since a host was lost.
func (s *site) measure(ctx context.Context, l *loss, primary *testcluster.Node, lostAt time.Time) error {
	now, acks, failed := s.ledger.Since(), s.ledger.All(), s.ledger.Errors()
	for client := range s.clients {
		own := slices.DeleteFunc(slices.Clone(acks), func(a writers.Ack) bool { return a.Writer != client })
		l.outage = max(l.outage, writers.Longest(writers.Outages(own, lostAt.Sub(s.ledger.Epoch), now, 0)))
	}
	losses, err := s.ledger.Settle(ctx, primary, nil)
	l.lostRows, l.errors, s.errors = len(losses.Lost), failed-s.errors, failed
	_, two := s.ledger.OneWriter()
	return errors.Join(err, two)
}

// awaitCommits waits until every client has committed again, and returns when the last did.
func (s *site) awaitCommits(ctx context.Context) (last time.Time, err error) {
	from, back := len(s.ledger.All()), map[int]bool{}
	err = testcluster.AwaitEvery(ctx, probeInterval, "a commit of every client", func(context.Context) error {
		for _, a := range s.ledger.All()[from:] {
			if !back[a.Writer] {
				back[a.Writer], last = true, s.ledger.Epoch.Add(a.Got)
			}
		}
		if len(back) < s.clients {
			return fmt.Errorf("%d have one", len(back))
		}
		return nil
	})
	return last, err
}
