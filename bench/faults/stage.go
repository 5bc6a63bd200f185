//go:build linux

package faults

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/tanist-ha/tanist/bench/internal/harness"
	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/writers"
)

// stage is the cluster that a chapter is played on, and all that its clients were told.
type stage struct {
	c      *testcluster.Cluster
	mode   mode
	leader *testcluster.Node // when the round began
	ledger ledger
	reader *consumer  // nil: the cluster has none
	starts sync.Mutex // two faults may bring one agent back
}

// patience bounds a round. It is a safety net on a loaded machine, not a measure of speed.
const patience = 4 * time.Minute

// build makes the cluster, and waits until all is well.
func build(ctx context.Context, o options, r round) (*stage, error) {
	how := testcluster.Options{
		Scope: "faults", Layout: harness.Layout(), Keep: o.keep, Servers: 3,
		AgentArgs: o.agentArgs, Dynamic: harness.ShortTimeouts(5),
	}
	consumed := o.turn(r.N).name != asynchronous
	if consumed {
		how.Dynamic["postgresql"] = map[string]any{
			"use_pg_rewind": true,
			"parameters":    map[string]any{"wal_level": "logical"},
		}
	}
	if r.Archive {
		how.Config = withArchive
	}
	c, err := o.env.NewCluster(ctx, how)
	if err != nil {
		return nil, err
	}
	log, err := openAckLog(o.acks, o.seed, r.N)
	if err != nil {
		return nil, errors.Join(err, c.Close())
	}
	s := &stage{c: c, ledger: ledger{epoch: time.Now(), missing: map[writers.Row]bool{}, log: log}}
	if err := s.open(ctx); err != nil {
		return nil, errors.Join(err, s.save(filepath.Join(o.logs, "start")), s.close())
	}
	if consumed {
		s.reader = startConsumer(ctx, c)
	}
	return s, nil
}

func (s *stage) open(ctx context.Context) error {
	ctx, cancel := harness.WithTimeout(ctx, patience)
	defer cancel()
	if err := s.c.StartAll(); err != nil {
		return err
	}
	leader, err := s.c.WaitHealthy(ctx)
	if err != nil {
		return err
	}
	if _, err = s.c.SQL(ctx, leader, writers.DDL); err != nil {
		return err
	}
	_, err = s.c.SQL(ctx, leader, publication)
	return err
}

// withArchive is the configuration of those who have an archive: both commands are among the
// parameters.
func withArchive(c *testcluster.Cluster, n *testcluster.Node) (map[string]any, error) {
	cfg, err := testcluster.BaseConfig(c, n)
	if err != nil {
		return nil, err
	}
	archive, err := c.MakeDir("archive")
	if err != nil {
		return nil, err
	}
	for name, value := range map[string]string{
		"archive_mode":    "on",
		"archive_command": fmt.Sprintf("test -e %[1]s/%%f || { cp %%p %[1]s/%%f.new && mv %[1]s/%%f.new %[1]s/%%f; }", archive),
		"restore_command": fmt.Sprintf("cp %s/%%f %%p", archive),
	} {
		testcluster.Set(cfg, "bootstrap.dcs.postgresql.parameters."+name, value)
	}
	return cfg, nil
}

// begin brings the cluster to the state in which a round begins.
func (s *stage) begin(ctx context.Context, r round, m mode) (err error) {
	if s.leader, err = s.c.WaitHealthy(ctx); err != nil {
		return err
	}
	if r.Restarted {
		for _, n := range s.c.Nodes {
			if err := n.KillAgent(ctx); err != nil {
				return err
			}
			if err := n.Start(); err != nil {
				return err
			}
		}
		if s.leader, err = s.c.WaitHealthy(ctx); err != nil {
			return err
		}
	}
	return s.replicate(ctx, m)
}

// nodeAt is a node as plans count them: from the one that led when the round began.
func (s *stage) nodeAt(i int) *testcluster.Node {
	return s.c.Nodes[(slices.Index(s.c.Nodes, s.leader)+i)%len(s.c.Nodes)]
}

// start starts a node's agent if it does not run.
func (s *stage) start(n *testcluster.Node) error {
	s.starts.Lock()
	defer s.starts.Unlock()
	if n.Running() {
		return nil
	}
	return n.Start()
}

// play plays the faults of a round, each at its time, and returns when the last one is over.
func (s *stage) play(ctx context.Context, w *writers.Workload, faults []fault) ([]*hit, error) {
	var all sync.WaitGroup
	hits, errs := make([]*hit, len(faults)), make([]error, len(faults))
	for i, f := range faults {
		h := &hit{fault: f, s: s, node: s.nodeAt(f.Node)}
		hits[i] = h
		all.Go(func() {
			if err := h.play(ctx, w); err != nil {
				errs[i] = fmt.Errorf("%s of %s: %w", f.Kind, h.node.Name, err)
			}
		})
	}
	all.Wait()
	return hits, errors.Join(errs...)
}

func (h *hit) play(ctx context.Context, w *writers.Workload) error {
	k := kindOf(h.Kind)
	if err := harness.Sleep(ctx, h.After); err != nil {
		return err
	}
	h.at = w.Since()
	err := k.begin(ctx, h)
	if k.end == nil {
		return err
	}
	if err == nil {
		err = harness.Sleep(ctx, h.For)
	}
	undo, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Minute)
	defer cancel()
	return errors.Join(err, k.end(undo, h)) // also what was begun in part, or is interrupted
}

// heal waits until every member streams and a row is written after that.
func (s *stage) heal(ctx context.Context, w *writers.Workload) error {
	for _, n := range s.c.Nodes {
		if err := s.start(n); err != nil {
			return err
		}
	}
	leader, err := s.c.WaitHealthy(ctx)
	if err != nil {
		return err
	}
	from := w.Since()
	for w.Newest() <= from {
		if err := harness.Sleep(ctx, 10*time.Millisecond); err != nil {
			return fmt.Errorf("all members stream from %s, and no row is written: %w", leader.Name, err)
		}
	}
	return nil
}

// close ends the cluster. There may be none.
func (s *stage) close() error {
	if s == nil {
		return nil
	}
	s.reader.stop()
	return errors.Join(s.c.Close(), s.ledger.log.Close())
}
