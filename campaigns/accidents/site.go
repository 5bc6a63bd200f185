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

const (
	diskMegabytes = 1024
	setupTimeout  = 3 * time.Minute
)

// site is the three hosts of one cell, with their name servers, archive and clients.
type site struct {
	*testcluster.Cluster
	job  job
	cell cell

	nameServers []*testcluster.NameServer
	repository  *testcluster.Disk // of pgBackRest; nil without an archive
	ledger      *judge.Ledger

	stepsInBatchTable int // only the client of runBatches uses it

	primary, victim *testcluster.Node // before the accident
	listTime        time.Duration     // that list took on the healthy cluster
	result          result
	journal         strings.Builder // what the campaign did and saw
}

func newSite(ctx context.Context, j job, c cell) (s *site, err error) {
	s = &site{job: j, cell: c, result: result{Cell: c.name()}}
	// Patroni's etcd is a service of each host. As with an embedded one, the harness starts no DCS.
	s.Cluster, err = testcluster.New(ctx, testcluster.Options{
		Programs: j.Programs, PGBin: j.PGBin, Scope: "batman",
		Layout: testcluster.Namespaces, Kind: testcluster.EmbedEtcdStore,
		Env: []string{"TANIST_POSTGRES_LOG=inherit", "PATRONI_SUPERUSER_PASSWORD=" + testcluster.SuperuserPassword},
	})
	return s, err
}

func (s *site) ttl() time.Duration { return s.job.TTL }

// patience is how long the cluster may take to heal before it counts as needing an operator.
func (s *site) patience() time.Duration { return 4*s.ttl() + 30*time.Second }

func (s *site) logf(format string, args ...any) {
	fmt.Fprintf(&s.journal, "%s %s\n", time.Now().Format("15:04:05.000"), fmt.Sprintf(format, args...))
}

func (s *site) fail(format string, args ...any) {
	s.logf("FAILED: "+format, args...)
	s.result.Failures = append(s.result.Failures, fmt.Sprintf(format, args...))
}

// setUp returns when the cluster is healthy and under load. The clients run until ctx ends.
func (s *site) setUp(ctx context.Context) error {
	limited, cancel := harness.WithTimeout(ctx, setupTimeout)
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

func (s *site) buildHosts(context.Context) (err error) {
	var resolvConf string
	for range 2 {
		server, err := s.AddNameServer()
		if err != nil {
			return err
		}
		s.nameServers = append(s.nameServers, server)
		resolvConf += "nameserver " + server.Address + "\n"
	}
	for _, n := range s.Nodes {
		m, err := n.AddMachine(diskMegabytes, resolvConf)
		if err != nil {
			return err
		}
		m.RequiresDisk, n.DataDir = s.job.RequiresDisk, filepath.Join(m.Disk.Dir, s.Scope)
	}
	if s.cell.setup.has(archive | archiveAsync) {
		s.repository, err = s.Nodes[0].AddDisk("repository", diskMegabytes) // all hosts see it
	}
	return err
}

func (s *site) createCluster(ctx context.Context) (err error) {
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

func (s *site) ctl(ctx context.Context, n *testcluster.Node, args ...string) (string, error) {
	return run(ctx, n, append([]string{s.Programs.Tanistctl(), "-c", n.ConfigFile}, args...)...)
}

// awaitRest waits for the state that a cluster has long after its start.
func (s *site) awaitRest(ctx context.Context) error {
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

func (s *site) chooseVictim(ctx context.Context) error {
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
	rows, err := s.SQL(ctx, s.primary, "select application_name from pg_stat_replication"+
		" order by sync_state = 'sync' desc, application_name limit 1")
	i := slices.IndexFunc(s.Nodes, func(n *testcluster.Node) bool { return len(rows) > 0 && n.Name == rows[0][0] })
	if i < 0 {
		return errors.Join(errors.New("no standby streams"), err)
	}
	s.victim = s.Nodes[i]
	return s.ledger.AwaitCommit(ctx)
}

// saveLogs keeps the logs of all hosts, and the campaign's journal.
func (s *site) saveLogs() error {
	err := s.SaveLogs(s.job.Logs)
	return errors.Join(err, os.WriteFile(filepath.Join(s.job.Logs, "journal.log"), []byte(s.journal.String()), 0o644))
}
