//go:build linux

package accidents

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/harness"
	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/judge"
)

const diskMegabytes = 1024

// scenario is the hosts of one cell, with their name servers, archive and clients.
type scenario struct {
	*testcluster.Cluster
	job  job
	cell cell

	nameServers []*testcluster.NameServer
	repository  *testcluster.Disk // of pgBackRest; nil without an archive
	walDisk     *testcluster.Disk // of the first host; nil without that set-up
	ledger      *judge.Ledger

	stepsInBatchTable int // only the client of runBatches uses it

	primary, victim *testcluster.Node // before the accident
	postmaster      int               // of the victim, before the accident
	began           time.Time         // the accident
	listTime        time.Duration     // that list took on the healthy cluster
	result          result
	journal         strings.Builder // what the campaign did and saw
}

func newScenario(ctx context.Context, j job, c cell) (s *scenario, err error) {
	s = &scenario{job: j, cell: c, result: result{Cell: c.name()}}
	// Patroni's etcd is a service of each host. As with an embedded one, the harness starts no DCS.
	o := testcluster.Options{
		Programs: j.Programs, PGBin: j.PGBin, Scope: "batman",
		Layout: testcluster.Namespaces, Kind: testcluster.EmbedEtcdStore, RoundTrip: j.Tuning.RoundTrip,
		Env: []string{"PATRONI_SUPERUSER_PASSWORD=" + testcluster.SuperuserPassword},
	}
	// The agent's log then has the server's messages, but the agent cannot quote them as a cause.
	if c.group != explain {
		o.Env = append(o.Env, "TANIST_POSTGRES_LOG=inherit")
	}
	if c.setup.has(separateEtcd) {
		if s.ttl() == harness.ShortTTL {
			o = harness.WithShortTTL(o)
		}
		o.Kind, o.Servers, o.ServersOf, o.Election = testcluster.EtcdStore, 3, testcluster.OneEach, s.election()
	}
	if c.setup.has(threeSites) {
		o.Nodes, o.RoundTripBetween = len(c.sites), c.sites.roundTrip
	}
	s.Cluster, err = testcluster.New(ctx, o)
	return s, err
}

func (s *scenario) logf(format string, args ...any) {
	fmt.Fprintf(&s.journal, "%s %s\n", time.Now().Format("15:04:05.000"), fmt.Sprintf(format, args...))
}

func (s *scenario) fail(format string, args ...any) {
	s.logf("FAILED: "+format, args...)
	s.result.Failures = append(s.result.Failures, fmt.Sprintf(format, args...))
}

// note adds an observation to the result.
func (s *scenario) note(format string, args ...any) {
	s.logf(format, args...)
	s.result.Notes = append(s.result.Notes, fmt.Sprintf(format, args...))
}

// setUp returns when the cluster is healthy and under load. The clients run until ctx ends.
func (s *scenario) setUp(ctx context.Context) error {
	limited, cancel := harness.WithTimeout(ctx, s.timeout())
	defer cancel()
	for _, step := range []struct {
		name string
		run  func(context.Context) error
	}{
		{"build the hosts", s.buildHosts},
		{"create the cluster", s.createCluster},
		{"create the archive", s.createStanza},
		{"start the clients", func(limited context.Context) error { return s.startClients(limited, ctx) }},
		{"wait for a healthy cluster", s.awaitRest},
		{"start a checkpoint", s.spreadCheckpoint},
		{"choose the victim", s.chooseVictim},
	} {
		s.logf("%s", step.name)
		if err := step.run(limited); err != nil {
			return fmt.Errorf("%s: %w", step.name, err)
		}
	}
	return nil
}

func (s *scenario) buildHosts(context.Context) (err error) {
	var resolvConf string
	for range 2 {
		server, err := s.AddNameServer()
		if err != nil {
			return err
		}
		s.nameServers = append(s.nameServers, server)
		resolvConf += "nameserver " + server.Address + "\n"
	}
	megabytes := diskMegabytes
	if s.cell.group == calm {
		megabytes *= 16 // for hours of pgbench
	}
	for _, n := range s.Nodes {
		m, err := n.AddMachine(megabytes, resolvConf)
		if err != nil {
			return err
		}
		m.RequiresDisk, n.DataDir = s.job.RequiresDisk, filepath.Join(m.Disk.Dir, s.Scope)
	}
	if s.cell.setup.has(walDisk) {
		if s.walDisk, err = s.Nodes[0].AddDisk("wal", diskMegabytes); err != nil {
			return err
		}
	}
	if s.cell.setup.has(archive | archiveAsync) {
		s.repository, err = s.Nodes[0].AddDisk("repository", diskMegabytes) // all hosts see it
	}
	return err
}

func (s *scenario) createCluster(ctx context.Context) (err error) {
	for _, n := range s.Nodes {
		if err := s.configure(ctx, n); err != nil {
			return err
		}
		if err := n.Machine.Boot(); err != nil {
			return err
		}
		if n == s.Nodes[0] && !s.job.Patroni { // tanist init waits for that before it prints tokens
			if err := testcluster.Await(ctx, "the first member", func(ctx context.Context) error {
				_, err := s.SQL(ctx, n, "select 1")
				return err
			}); err != nil {
				return err
			}
		}
	}
	return testcluster.AwaitEvery(ctx, 500*time.Millisecond, "a primary and standbys", func(context.Context) error {
		if s.primary, err = s.Leader(ctx); err != nil || s.primary == nil {
			return errors.Join(errors.New("no member is the primary"), err)
		}
		return s.streamFrom(ctx, s.primary)
	})
}

// run runs a program on a host, and fails unless it succeeds.
func run(ctx context.Context, n *testcluster.Node, args ...string) (string, error) {
	out, code, err := n.Run(ctx, args...)
	if err == nil && code != 0 {
		err = fmt.Errorf("%s on %s: exit code %d: %s", filepath.Base(args[0]), n.Name, code, strings.TrimSpace(out))
	}
	return out, err
}

func (s *scenario) ctl(ctx context.Context, n *testcluster.Node, args ...string) (string, error) {
	return run(ctx, n, append([]string{s.Programs.Tanistctl(), "-c", n.ConfigFile}, args...)...)
}

// awaitRest waits for the state that a cluster has long after its start.
func (s *scenario) awaitRest(ctx context.Context) error {
	return testcluster.AwaitEvery(ctx, time.Second, "the cluster to settle", func(ctx context.Context) error {
		if err := s.allStream(ctx); err != nil {
			return err
		}
		etcdLeader, err := s.checkEtcd(ctx)
		if err != nil {
			return err
		}
		if s.primary = s.writer(); etcdLeader == s.primary.Name {
			return errors.New("etcd's leader is still on the primary's host")
		}
		began := time.Now()
		err = s.checkHealthyList(ctx)
		s.listTime = time.Since(began)
		return err
	})
}

// witnessFile is a file that neither the load nor pg_rewind changes: pg_am in template1. A hard
// link to it shows whether the data directory was replaced by a clone.
const witnessFile = "base/1/2601"

func witnessLink(n *testcluster.Node) string { return filepath.Join(n.Machine.Disk.Dir, "witness") }

func (s *scenario) chooseVictim(ctx context.Context) error {
	for _, n := range s.Nodes {
		if err := os.Link(filepath.Join(n.DataDir, witnessFile), witnessLink(n)); err != nil {
			return err
		}
		if _, err := run(ctx, n, "sync", n.Machine.Disk.Dir); err != nil {
			return err
		}
	}
	if s.writer() != s.primary {
		return errors.New("the primary has changed without an accident (hint: the machine may be overloaded)")
	}
	if s.victim = s.primary; s.cell.target != standby {
		return s.ledger.AwaitCommit(ctx)
	}
	// The agents' own logins for replication are listed too, but do not stream.
	rows, err := s.SQL(ctx, s.primary, "select application_name from pg_stat_replication where state = 'streaming'"+
		" order by sync_state = 'sync' desc, application_name limit 1")
	i := slices.IndexFunc(s.Nodes, func(n *testcluster.Node) bool { return len(rows) > 0 && n.Name == rows[0][0] })
	if i < 0 {
		return errors.Join(errors.New("no standby streams"), err)
	}
	s.victim = s.Nodes[i]
	return s.ledger.AwaitCommit(ctx)
}

// saveLogs keeps the logs of all hosts, and the campaign's journal.
func (s *scenario) saveLogs() error {
	err := s.SaveLogs(s.job.Logs)
	return errors.Join(err, os.WriteFile(filepath.Join(s.job.Logs, "journal.log"), []byte(s.journal.String()), 0o644))
}
