package embedetcd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/tanist-ha/tanist/dcs/embedetcd/members"
)

// Successor finds a member that should lead etcd if the cluster is to survive the loss of this
// member's host without an election: the first to answer of those that are up to date. There is
// none if this member does not lead, or if the others that answer before ctx ends are no majority,
// as etcd would then stop with this host, whoever leads.
func (s *Server) Successor(ctx context.Context) (successor members.Member, ok bool) {
	if !s.Leads() {
		return members.Member{}, false
	}
	var others []uint64
	for _, m := range s.otherMembers() {
		others = append(others, m.ID)
	}
	return s.SuccessorAmong(ctx, others, others)
}

// SuccessorAmong is [Server.Successor] for the loss of several hosts, such as a site. survivors are
// the IDs of the other members that would be left, and the successor is one of the candidates among
// them. This member need not be the leader.
func (s *Server) SuccessorAmong(ctx context.Context, survivors, candidates []uint64) (_ members.Member, ok bool) {
	voters := slices.DeleteFunc(s.otherMembers(), func(m members.Member) bool { return m.Learner })
	majority := (len(voters)+1)/2 + 1
	voters = slices.DeleteFunc(voters, func(m members.Member) bool { return !slices.Contains(survivors, m.ID) })
	if len(voters) < majority {
		return members.Member{}, false
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	applied := s.etcd.Server.AppliedIndex()
	answers := make(chan members.Member, len(voters))
	for i := range voters {
		go func() {
			members.Look(ctx, voters[i:i+1], s.cfg.ClientTLS)
			answers <- voters[i]
		}()
	}
	var successor members.Member
	healthy := 0
	for range voters {
		m := <-answers
		if m.Healthy {
			healthy++
		}
		if !ok && slices.Contains(candidates, m.ID) && canLead(m, applied, s.quota()) {
			successor, ok = m, true
		}
		if ok && healthy >= majority {
			return successor, true
		}
	}
	return members.Member{}, false
}

// canLead reports whether m can take the leadership at once, and will keep it. etcd takes no writes
// while it waits for a successor that is behind. One that has to defragment its file hands the
// leadership on, and would never get to that if it always came back.
func canLead(m members.Member, applied uint64, quota int64) bool {
	return m.Healthy && m.Problem == "" && m.AppliedIndex >= applied &&
		!isWorthDefragmenting(m.SizeBytes, m.InUseBytes, quota, false)
}

// TransferLeadership makes successor the leader of etcd. It does nothing if this member does not
// lead, and also succeeds if another member is elected instead. The transfer takes a round trip,
// and restarts the time of every lease.
func (s *Server) TransferLeadership(ctx context.Context, successor members.Member) error {
	return s.TransferLeadershipFrom(ctx, uint64(s.etcd.Server.MemberID()), successor)
}

// TransferLeadershipFrom is [Server.TransferLeadership] for the member with the ID leader, which
// may be another one. Raft forwards the request to it, so its agent takes no part.
func (s *Server) TransferLeadershipFrom(ctx context.Context, leader uint64, successor members.Member) error {
	if s.etcd.Server.Lead() != leader {
		return nil
	}
	if err := s.replaceLeader(ctx, leader, successor.ID); err != nil {
		return fmt.Errorf("transfer the leadership of the embedded etcd to %s: %w", successor.Name, err)
	}
	return nil
}

// replaceLeader asks etcd to elect successor, and waits until any other member leads. etcd's
// MoveLeader waits for that one member until ctx ends, although another transfer or an election may
// have overtaken it, and although Raft abandons a transfer after an election timeout.
func (s *Server) replaceLeader(ctx context.Context, leader, successor uint64) error {
	srv := s.etcd.Server
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	ended := make(chan error, 1)
	go func() { ended <- srv.MoveLeader(ctx, leader, successor) }()
	patience := time.NewTicker(s.electionLimit())
	defer patience.Stop()
	for {
		changed := srv.LeaderChangedNotify()
		if now := srv.Lead(); now != 0 && now != leader {
			return nil
		}
		select {
		case <-changed:
		case err := <-ended:
			return err
		case <-patience.C:
			if srv.Lead() == leader {
				return errors.New("the successor has not taken over")
			}
		}
	}
}

// electionLimit is the longest time that Raft waits before it begins another election.
func (s *Server) electionLimit() time.Duration { return 2 * s.etcd.Server.Cfg.ElectionTimeout() }
