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
	clients *patientClients
}

// measureLostHosts plays all losses of hosts on a new cluster with one kind of store.
func (o options) measureLostHosts(
	ctx context.Context, env *harness.Env, kind testcluster.Kind, out, errOut io.Writer,
) error {
	if os.Getuid() != 0 {
		return errors.New("lost hosts need network namespaces (hint: run as root, or with -only planned)")
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	c, err := env.NewCluster(ctx,
		harness.WithShortTTL(testcluster.Options{Scope: "route", Kind: kind, Layout: testcluster.Namespaces}))
	if err != nil {
		return err
	}
	defer c.Close()
	s, err := o.startSite(ctx, c)
	if err == nil {
		err = s.playLosses(ctx, o, out)
	}
	if err != nil {
		return errors.Join(err, harness.KeepLogs(c, "route", errOut))
	}
	return nil
}

func (o options) startSite(ctx context.Context, c *testcluster.Cluster) (*site, error) {
	etcd, ok := c.Store.(etcdStore)
	if !ok {
		return nil, fmt.Errorf("the store %s is no etcd", c.Kind)
	}
	if err := prepare(ctx, c); err != nil {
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
	return &site{c, etcd, startPatientClients(ctx, &cfg.Config, o.clients, o.interval())}, nil
}

// playLosses also reports the rounds before one that fails.
func (s *site) playLosses(ctx context.Context, o options, out io.Writer) error {
	var primaries, standbys []loss
	play := func(what string, count int, lose func(context.Context) (loss, error), into *[]loss) error {
		for i := range count {
			round, cancel := harness.WithTimeout(ctx, roundTimeout)
			l, err := lose(round)
			cancel()
			if err != nil {
				return fmt.Errorf("%s %d: %w", what, i+1, err)
			}
			*into = append(*into, l)
			fmt.Fprintf(out, "%s: %s %d of %d: %s\n", s.Kind, what, i+1, count, l)
		}
		return nil
	}
	err := play("primary's host", o.lost, s.losePrimary, &primaries)
	if err == nil {
		err = play("standby's host", o.lostStandbys, s.loseStandby, &standbys)
	}
	return errors.Join(err, reportLosses(out, s.Kind, primaries, standbys))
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
	others := slices.DeleteFunc(slices.Clone(s.Nodes), func(n *testcluster.Node) bool { return n == primary })
	stopProbe := startProbe(ctx, s.Cluster, others)
	defer stopProbe()
	lostAt, err := s.loseHost(ctx, primary)
	if err != nil {
		return l, err
	}
	back, err := s.clients.awaitCommits(ctx, time.Now())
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
	_, err = s.clients.awaitCommits(ctx, time.Now())
	return primary, err
}

func (s *site) standbyOf(primary *testcluster.Node) *testcluster.Node {
	return s.Nodes[(slices.Index(s.Nodes, primary)+1+rand.N(len(s.Nodes)-1))%len(s.Nodes)]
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
		if err := s.etcd.Kill(ctx, slices.Index(s.Nodes, n)); err != nil {
			return err
		}
		if err := s.etcd.Start(ctx); err != nil {
			return err
		}
	}
	if err := n.Heal(); err != nil {
		return err
	}
	return n.Start()
}

// measure fills in what the clients have seen since a host was lost.
func (s *site) measure(ctx context.Context, l *loss, primary *testcluster.Node, lostAt time.Time) error {
	seen := s.clients.takeResults([2]time.Time{lostAt, time.Now()})
	present, err := writers.Present(ctx, s.Cluster, primary)
	if err != nil {
		return fmt.Errorf("read the rows of %s: %w", primary.Name, err)
	}
	l.outage, l.errors = seen.outage, seen.errors
	for _, row := range seen.rows {
		if !present[row] {
			l.lostRows++
		}
	}
	return nil
}
