//go:build linux

package setups

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/tanist-ha/tanist/internal/testing/testcluster/writers"
)

// ackLog records every row that was acknowledged to a client.
type ackLog struct {
	clients *writers.Workload

	mu   sync.Mutex
	acks []writers.Ack

	// kept are the rows that were there at the last verdict; judged counts the acks up to then.
	kept   []writers.Ack
	judged int
}

// startClients starts clients that write to every server, so that a second primary would be seen.
func (s *setup) startClients(ctx context.Context) (err error) {
	if err := s.primary().exec(ctx, writers.DDL); err != nil {
		return err
	}
	l := &ackLog{}
	l.clients, err = writers.StartWith(ctx, s.Cluster, writers.Options{Slower: 20, Each: l.add})
	if err != nil {
		return err
	}
	s.ackLog, s.cleanUp = l, append(s.cleanUp, l.clients.Finish)
	return s.awaitCommits(ctx)
}

func (l *ackLog) add(a writers.Ack) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.acks = append(l.acks, a)
}

func (l *ackLog) all() []writers.Ack {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.acks)
}

// commitAfterNow returns a check that passes once a commit sent from now on is acknowledged.
func (l *ackLog) commitAfterNow() step {
	now := l.clients.Since()
	return func(context.Context) error {
		if !slices.ContainsFunc(l.all(), func(a writers.Ack) bool { return a.Sent > now }) {
			return errors.New("no commit is acknowledged")
		}
		return nil
	}
}

func (s *setup) awaitCommits(ctx context.Context) error {
	return s.await(ctx, "commits", s.ackLog.commitAfterNow())
}

// judgeRows checks the first point on the primary. The standbys have replayed its WAL.
func (s *setup) judgeRows(ctx context.Context) error {
	l := s.ackLog
	acks := l.all()
	if two := writers.TwoServers(acks, len(s.Nodes)); two > 0 {
		return fmt.Errorf("two servers have acknowledged for %v", two)
	}
	if late := writers.Overtaken(acks); len(late) > 0 {
		return fmt.Errorf("%d commits were acknowledged beside another primary: %+v", len(late), late[0])
	}
	present, err := writers.Present(ctx, s.Cluster, s.primary().Node)
	if err != nil {
		return fmt.Errorf("read the rows: %w", err)
	}
	if lost := writers.Lost(l.kept, present); len(lost) > 0 {
		return fmt.Errorf("%d rows from before the operation are lost, such as %+v", len(lost), lost[0])
	}
	for _, a := range acks[l.judged:] {
		switch {
		case present[writers.Row{Writer: a.Writer, N: a.N}]:
			l.kept = append(l.kept, a)
		case !s.mayLose(a):
			return fmt.Errorf("an acknowledged row is lost: %+v", a)
		}
	}
	l.judged = len(acks)
	return nil
}

// mayLose is the one loss that the guarantees allow: a primary that is lost takes its last commits
// with it, unless synchronous mode has proven its successor.
func (s *setup) mayLose(a writers.Ack) bool {
	isProven := s.synchronous && !s.turn.namedCandidate
	return !isProven && s.turn.lostHost != nil && a.Server >= 0 && s.Nodes[a.Server] == s.turn.lostHost.Node
}
