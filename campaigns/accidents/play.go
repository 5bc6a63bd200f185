//go:build linux

package accidents

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/harness"
	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/judge"
)

// play runs one cell on a new cluster.
func play(ctx context.Context, j job, c cell) result {
	s, err := newScenario(ctx, j, c)
	if err != nil {
		return result{Cell: c.name(), SetupError: err.Error()}
	}
	defer s.Close()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if err := s.setUp(ctx); err != nil {
		s.result.SetupError = err.Error()
	} else {
		s.judge(ctx, s.inflict(ctx))
	}
	if !s.result.passed() {
		if err := s.saveLogs(); err != nil {
			fmt.Fprintf(os.Stderr, "%s: save the logs: %v\n", c.name(), err)
		}
	}
	return s.result
}

// inflict applies the accident and repairs its cause.
func (s *scenario) inflict(ctx context.Context) (t timeline) {
	ctx, cancel := harness.WithTimeout(ctx, s.timeout())
	defer cancel()
	if s.cell.expect.before != nil {
		if err := s.cell.expect.before(s, ctx); err != nil {
			s.fail("before the accident: %v", err)
			return timeline{began: s.ledger.Since(), repaired: s.ledger.Since()}
		}
	}
	s.logf("%s begins; the primary is %s, and the victim %s", s.cell.accident.name, s.primary.Name, s.victim.Name)
	s.postmaster, _ = s.victim.Postmaster()
	t.began, s.began = s.ledger.Since(), time.Now()
	err := s.cell.fault(s).During(ctx, s.victim, func(ctx context.Context, _ *testcluster.Node) error {
		defer s.logf("the repair begins")
		switch {
		case s.cell.expect.during != nil:
			if err := s.cell.expect.during(s, ctx); err != nil {
				s.fail("%v", err)
			}
		case !s.cell.brief:
			return s.endure(ctx)
		}
		return nil
	})
	if t.repaired = s.ledger.Since(); err != nil {
		s.fail("the accident did not run its course: %v", err)
	}
	s.logf("repaired")
	return t
}

// endure leaves the cause in place until every lease has expired, and until writes resume if they
// have to. Then it checks list.
func (s *scenario) endure(ctx context.Context) error {
	if err := harness.Sleep(ctx, s.ttl()+5*time.Second); err != nil {
		return err
	}
	if !s.cell.limit.afterRepair {
		limited, cancel := context.WithTimeout(ctx, max(s.allowed()+s.ttl()-time.Since(s.began), time.Second))
		defer cancel()
		_ = s.ledger.AwaitCommit(limited) // judge finds the pause
	}
	s.checkListDuringAccident(ctx)
	return nil
}

func (s *scenario) allowed() time.Duration { return s.cell.limit.at(s.ttl()) + s.job.Slack }

// judge waits for the cluster to heal by itself, and checks what it has promised.
func (s *scenario) judge(ctx context.Context, t timeline) {
	healing, cancel := harness.WithTimeout(ctx, s.patience())
	defer cancel()
	streaming, err := s.awaitHealed(healing)
	s.ledger.Finish()
	if t.ended = s.ledger.Newest(); err != nil {
		s.fail("an operator is needed: %v", err)
		s.result.Operator, t.ended = true, s.ledger.Since()
	}
	if streaming > 0 {
		s.result.UntilStreaming = new((streaming - t.repaired).Seconds())
	}
	total, longest := t.pauses(s.ledger.All(), s.cell.limit)
	if s.result.WithoutWrites = total.Seconds(); longest > s.allowed() {
		s.fail("writes paused for %.1f s%s, and %.0f s are allowed",
			longest.Seconds(), s.cell.limit.since(), s.allowed().Seconds())
	}
	if _, err := s.ledger.OneWriter(); err != nil {
		s.fail("split brain: %v", err)
	}
	s.judgeRows(ctx, t)
	for _, n := range s.Nodes {
		if wasCloned(n) && (n != s.victim || !s.cell.recloned) {
			s.fail("%s lost its data directory, and needed a new clone", n.Name)
		}
	}
}

// awaitHealed returns since when all members have been streaming, or 0 if they are not.
func (s *scenario) awaitHealed(ctx context.Context) (streaming time.Duration, err error) {
	err = testcluster.AwaitEvery(ctx, 500*time.Millisecond, "the cluster to heal", func(ctx context.Context) error {
		if err := s.allStream(ctx); err != nil {
			if ctx.Err() == nil {
				streaming = 0
			}
			return err
		}
		if streaming == 0 {
			streaming = s.ledger.Since()
			s.logf("all members stream from %s", s.writer().Name)
		}
		// An agent that has just returned may still act on what it knew before.
		if s.ledger.Since() < streaming+harness.GeneratedLoopWait {
			return errors.New("the members have only just begun to stream")
		}
		if _, err := s.checkEtcd(ctx); err != nil {
			return err
		}
		if err := s.checkHealthyList(ctx); err != nil {
			return err
		}
		return s.checkArchive(ctx)
	})
	return streaming, err
}

// checkArchive checks that the primary archives WAL, if there is an archive.
func (s *scenario) checkArchive(ctx context.Context) error {
	if s.repository == nil {
		return nil
	}
	_, err := run(ctx, s.writer(), pgBackRest("--archive-timeout=10", "check")...)
	if err != nil {
		s.logf("%v", err)
	}
	return err
}

// allStream checks that a server accepts writes, and that all others stream from it.
func (s *scenario) allStream(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	for _, n := range s.Nodes {
		if !n.Running() {
			return fmt.Errorf("the agent of %s does not run", n.Name)
		}
	}
	if s.ledger.AwaitCommit(ctx) != nil {
		return errors.New("no server accepts writes")
	}
	return s.streamFrom(ctx, s.writer())
}

func (s *scenario) streamFrom(ctx context.Context, n *testcluster.Node) error {
	rows, err := s.SQL(ctx, n, "select application_name from pg_stat_replication where state = 'streaming'"+
		" and application_name <> 'pg_basebackup' and replay_lsn >= pg_current_wal_lsn() - 1000000")
	if err == nil && len(rows) != len(s.Nodes)-1 {
		return fmt.Errorf("the standbys that stream from %s are %v", n.Name, rows)
	}
	return err
}

var healthyEtcdMember = regexp.MustCompile(`(?m)^(\S+) .* (leader|follower) .* healthy`)

// checkEtcd checks that the embedded etcd has all its members, and returns the name of its leader.
func (s *scenario) checkEtcd(ctx context.Context) (leader string, err error) {
	if s.job.Patroni || s.cell.setup.has(separateEtcd) {
		return "", nil
	}
	out, err := s.ctl(ctx, s.writer(), "etcd", "members")
	healthy := healthyEtcdMember.FindAllStringSubmatch(out, -1)
	if len(healthy) != len(s.Nodes) {
		s.logf("etcd members: %v\n%s", err, out)
		return "", fmt.Errorf("%d members of etcd are healthy", len(healthy))
	}
	for _, m := range healthy {
		if m[2] == "leader" {
			leader = m[1]
		}
	}
	return leader, nil
}

// judgeRows compares the ledger with the primary, and the standbys with the primary.
func (s *scenario) judgeRows(ctx context.Context, t timeline) {
	ctx, cancel := harness.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	if s.result.Operator && t.ended-s.ledger.Newest() > 2*time.Second {
		return // without a primary, the loss is unknown
	}
	var excuse judge.Excuse
	if s.cell.mayLose() {
		excuse = t.lastCommits(s.ledger.All(), s.ttl())
	}
	err := s.settle(ctx, excuse)
	if err == nil && !s.result.Operator {
		_, err = judge.SameRows(ctx, s.writer(), judge.LedgerRows)
	}
	if err != nil {
		s.fail("%v", err)
	}
}

// settle counts the acknowledged rows that the primary lacks, and fails unless they are excused.
func (s *scenario) settle(ctx context.Context, excuse judge.Excuse) error {
	losses, err := s.ledger.Settle(ctx, s.writer(), excuse)
	if err != nil {
		return err
	}
	s.result.RowsLost = cmp.Or(s.result.RowsLost, new(0))
	*s.result.RowsLost += len(losses.Lost)
	return losses.Err()
}

func wasCloned(n *testcluster.Node) bool {
	before, errBefore := os.Stat(witnessLink(n))
	now, errNow := os.Stat(filepath.Join(n.DataDir, witnessFile))
	return errBefore == nil && (errNow != nil || !os.SameFile(before, now))
}
