//go:build linux

package setups

import (
	"context"
	"errors"

	"github.com/tanist-ha/tanist/internal/testing/testcluster/judge"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/writers"
)

// startClients starts clients that write to every server, so that a second primary would be seen.
func (s *Setup) startClients(ctx context.Context) (err error) {
	creating, cancel := s.WithTimeout(ctx)
	defer cancel()
	if s.Ledger, err = judge.NewLedger(creating, s.Primary().Node); err != nil {
		return err
	}
	if err := s.Ledger.Start(ctx, writers.Options{Slower: 20}); err != nil {
		return err
	}
	s.CleanUp = append(s.CleanUp, s.Ledger.Finish)
	return s.awaitCommits(ctx)
}

func (s *Setup) awaitCommits(ctx context.Context) error {
	return s.Await(ctx, "commits", s.Ledger.CommitAfter(s.Ledger.Since()))
}

// judgeRows checks the first point on the primary. The standbys have replayed its WAL.
func (s *Setup) judgeRows(ctx context.Context) error {
	_, two := s.Ledger.OneWriter()
	losses, err := s.Ledger.Settle(ctx, s.Primary().Node, s.mayLose)
	return errors.Join(two, err, losses.Err())
}

// mayLose is the one loss that the guarantees allow: a primary that is lost takes its last commits
// with it, unless synchronous mode has proven its successor. A restore discards rows on purpose.
func (s *Setup) mayLose(a writers.Ack) bool {
	if s.Turn.Discards != nil {
		return s.Turn.Discards(a)
	}
	isProven := s.Synchronous && !s.Turn.NamedCandidate
	return !isProven && s.Turn.LostHost != nil && a.Server >= 0 && s.Nodes[a.Server] == s.Turn.LostHost.Node
}
