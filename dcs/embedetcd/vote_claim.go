package embedetcd

import (
	"context"
	"fmt"
	"slices"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/client/pkg/v3/types"

	"github.com/tanist-ha/tanist/dcs/embedetcd/members"
)

// claimKey holds the ID of the member that keeps its vote when there are only two.
var claimKey = []byte("tanist/voter")

// ClaimVote makes this member the one that votes while the cluster has only two members: see
// Config.AvoidTwoVoters. Call it repeatedly on the primary's host. It writes only if another member
// has the claim, and never if agents of several PostgreSQL clusters run the members, whose
// primaries would pass the vote back and forth.
func (s *Server) ClaimVote(ctx context.Context) error {
	self := s.etcd.Server.MemberID()
	if claimant, err := s.claimant(ctx); err != nil || claimant == self {
		return err
	}
	agents, err := s.Agents(ctx)
	if err != nil || slices.ContainsFunc(agents, func(a members.Agent) bool { return a.Scope != agents[0].Scope }) {
		return err
	}
	if _, err := s.etcd.Server.Put(ctx, &pb.PutRequest{Key: claimKey, Value: []byte(self.String())}); err != nil {
		return fmt.Errorf("embedded etcd: claim the vote: %w", err)
	}
	return nil
}

// claimant returns 0 if no member has called ClaimVote. It reads this member's copy.
func (s *Server) claimant(ctx context.Context) (types.ID, error) {
	return whileOpen(ctx, s, func() (types.ID, error) {
		r, err := s.etcd.Server.Range(ctx, &pb.RangeRequest{Key: claimKey, Serializable: true})
		if err != nil || len(r.Kvs) == 0 {
			return 0, err
		}
		return types.IDFromString(string(r.Kvs[0].Value))
	})
}

// claimTimeout is how long a successor may take to be elected and call ClaimVote.
const claimTimeout = 3 * time.Second

// AwaitHandover lets the vote of a cluster of two move to the other member before this one stops.
// It fails with [ErrRejoining] when that has happened. It returns nil if the vote is not here, or
// if the other member is down or does not claim it within three seconds.
func (s *Server) AwaitHandover(ctx context.Context) error {
	self := s.etcd.Server.MemberID()
	for began := time.Now(); ; {
		me := s.etcd.Server.Cluster().Member(self)
		if !s.avoidsTwoVoters() || len(s.otherMembers()) != 1 || me != nil && me.IsLearner {
			return nil
		}
		others := s.othersAfterElection(ctx) // giving up the vote causes one
		claimant, err := s.claimant(ctx)
		if err != nil || len(others) != 1 {
			return err
		}
		isClaimed := uint64(claimant) == others[0].ID
		if !others[0].Healthy || !isClaimed && time.Since(began) > claimTimeout {
			return context.Cause(ctx) // a request that was cancelled is no silence
		}
		select {
		case <-s.done:
			return fmt.Errorf("embedded etcd: %w", s.Err())
		case <-ctx.Done():
			return fmt.Errorf("embedded etcd: hand the vote over to %s: %w", others[0].Name, context.Cause(ctx))
		case <-time.After(votesInterval):
		}
	}
}
