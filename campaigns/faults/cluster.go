//go:build linux

package faults

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/harness"
	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/fault"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/judge"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/writers"
)

// cluster is the cluster for a series of rounds, with everything that it has acknowledged.
type cluster struct {
	c        *testcluster.Cluster
	mode     replicationMode
	leader   *testcluster.Node // when the round began
	ledger   *judge.Ledger
	log      *ackLog
	consumer *consumer // nil if the cluster has none

	objectsDeleted int // on Kubernetes
}

// roundTimeout bounds a round. It is generous, for a loaded machine.
const roundTimeout = 4 * time.Minute

// startCluster creates the cluster, and waits until it is healthy.
func startCluster(ctx context.Context, o options, r round) (*cluster, error) {
	how := testcluster.Options{
		Scope: "faults", Layout: harness.Layout(), Keep: o.keep, Servers: 3,
		AgentArgs: o.agentArgs, Dynamic: harness.ShortTimeouts(5),
	}
	if how.Kind = o.store; o.store.IsKubernetes() {
		how.Servers, how.APIProxies = 2, true
	}
	consumed := o.modeOfRound(r.N).name != asynchronous
	if consumed {
		how.Dynamic["postgresql"] = map[string]any{
			"use_pg_rewind": true,
			"parameters":    map[string]any{"wal_level": "logical"},
		}
	}
	if r.Archive {
		how.Config = configWithArchive
	}
	c, err := o.env.NewCluster(ctx, how)
	if err != nil {
		return nil, err
	}
	if err := o.installOtherRelease(c, r); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	log, err := openAckLog(o.acks, o.seed, r.N)
	if err != nil {
		return nil, errors.Join(err, c.Close())
	}
	s := &cluster{c: c, log: log}
	if err := s.bootstrap(ctx); err != nil {
		return nil, errors.Join(err, c.SaveLogs(filepath.Join(o.logs, "start")), s.close())
	}
	if consumed {
		s.consumer = startConsumer(ctx, c)
	}
	return s, nil
}

// installOtherRelease carries out -beside.
func (o *options) installOtherRelease(c *testcluster.Cluster, r round) error {
	if o.beside == "" {
		return nil
	}
	nodes := c.Nodes[:1]
	if r.Archive {
		nodes = c.Nodes[:2]
	}
	for _, n := range nodes {
		if err := n.Install(testcluster.Programs{Dir: o.beside}); err != nil {
			return fmt.Errorf("install the tanist of -beside: %w", err)
		}
	}
	return nil
}

func (s *cluster) bootstrap(ctx context.Context) error {
	ctx, cancel := harness.WithTimeout(ctx, roundTimeout)
	defer cancel()
	if k := s.c.Kubernetes; k != nil {
		if err := k.StartControllers(ctx); err != nil {
			return err
		}
	}
	if err := s.c.StartAll(); err != nil {
		return err
	}
	leader, err := s.c.WaitHealthy(ctx)
	if err != nil {
		return err
	}
	if s.ledger, err = judge.NewLedger(ctx, leader); err != nil {
		return err
	}
	return leader.Exec(ctx, createPublication)
}

// configWithArchive returns a node's configuration with an archive. Both commands are set as
// PostgreSQL parameters.
func configWithArchive(c *testcluster.Cluster, n *testcluster.Node) (map[string]any, error) {
	cfg, err := testcluster.BaseConfig(c, n)
	if err != nil {
		return nil, err
	}
	archive, err := c.MakeDir("archive")
	if err != nil {
		return nil, err
	}
	for name, value := range map[string]string{
		"archive_mode": "on",
		"archive_command": fmt.Sprintf(
			"test -e %[1]s/%%f || { cp %%p %[1]s/%%f.new && mv %[1]s/%%f.new %[1]s/%%f; }", archive),
		"restore_command": fmt.Sprintf("cp %s/%%f %%p", archive),
	} {
		testcluster.Set(cfg, "bootstrap.dcs.postgresql.parameters."+name, value)
	}
	return cfg, nil
}

// prepareRound brings the cluster to the state in which a round begins.
func (s *cluster) prepareRound(ctx context.Context, r round, m replicationMode) (err error) {
	if s.leader, err = s.c.WaitHealthy(ctx); err != nil {
		return err
	}
	if r.Restarted {
		for _, n := range s.c.Nodes {
			if err := fault.AgentKilled.During(ctx, n); err != nil {
				return err
			}
		}
		if s.leader, err = s.c.WaitHealthy(ctx); err != nil {
			return err
		}
	}
	return s.setReplicationMode(ctx, m)
}

// nodeAt returns a node by its number in the plan, where 0 is the leader at the start of the round.
func (s *cluster) nodeAt(i int) *testcluster.Node {
	return s.c.Nodes[(slices.Index(s.c.Nodes, s.leader)+i)%len(s.c.Nodes)]
}

// startClients returns when the clients of a round write, and the consumer reads. One more client
// works on each host that will be cut off.
func (s *cluster) startClients(ctx context.Context, r round, slower int) error {
	l := s.ledger
	err := l.Start(context.WithoutCancel(ctx), writers.Options{
		Slower: slower, Each: func(a writers.Ack) { s.log.writeAck(a, s.c.Nodes[a.Server].Name) },
	})
	if err != nil {
		return err
	}
	for _, f := range r.Faults {
		if f.Kind == "host-cut" {
			err = errors.Join(err, l.AddInside(slices.Index(s.c.Nodes, s.nodeAt(f.Node))))
		}
	}
	if err = errors.Join(err, l.AwaitAcks(ctx, &l.Acks, 20), s.consumer.await(ctx)); err != nil {
		l.Finish()
	}
	return err
}

// injectAll injects the faults of a round, each at its time, and returns when the last one has
// ended.
func (s *cluster) injectAll(ctx context.Context, faults []planned) ([]*injection, error) {
	var all sync.WaitGroup
	hits, errs := make([]*injection, len(faults)), make([]error, len(faults))
	for i, f := range faults {
		h := &injection{planned: f, s: s, node: s.nodeAt(f.Node)}
		hits[i] = h
		all.Go(func() {
			if err := h.inject(ctx); err != nil {
				errs[i] = fmt.Errorf("%s of %s: %w", f.Kind, h.node.Name, err)
			}
		})
	}
	all.Wait()
	return hits, errors.Join(errs...)
}

func (h *injection) inject(ctx context.Context) error {
	if err := harness.Sleep(ctx, h.After); err != nil {
		return err
	}
	h.at = h.s.ledger.Since()
	return kindOf(h.Kind).fault(h).During(ctx, h.node, fault.Wait(h.For))
}

// close stops the cluster. s may be nil.
func (s *cluster) close() error {
	if s == nil {
		return nil
	}
	s.consumer.stop()
	return errors.Join(s.c.Close(), s.log.Close())
}

// markLogs writes a line to the logs of all agents, so that a reader finds the round.
func (s *cluster) markLogs(format string, args ...any) {
	line := fmt.Sprintf("--- %s "+format+"\n", append([]any{time.Now().Format(time.RFC3339Nano)}, args...)...)
	for _, n := range s.c.Nodes {
		if f, err := os.OpenFile(n.LogFile, os.O_APPEND|os.O_WRONLY, 0); err == nil {
			_, _ = f.WriteString(line)
			_ = f.Close()
		}
	}
}
