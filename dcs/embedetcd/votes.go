package embedetcd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/tanist-ha/tanist/dcs/embedetcd/members"
)

// Each member decides about its own vote, from its own copy of the membership. So a member of an
// earlier release is never demoted, and takes its vote as it always did.

const (
	votesInterval = 500 * time.Millisecond
	// promotionTimeout bounds one attempt to change the membership.
	promotionTimeout = 10 * time.Second
	// connectedFor is how long etcd wants its voters to have been connected before it adds a
	// member, with a margin. An earlier promotion would only prolong the time with two voters.
	connectedFor = 6 * time.Second
	// leaveAfter is how long a second voter waits for a third member to add itself.
	leaveAfter = 5 * time.Second
)

// ErrRejoining is what Err returns when the member has left its cluster to give up its vote. Stop
// it, and start it again at once: it then joins as a learner.
var ErrRejoining = errors.New("it has given up its vote, and must be started again")

// votes is what manageVotes remembers between its checks.
type votes struct {
	*Server
	readyAt     time.Time
	secondSince time.Time // since when this member is the second of two voters; zero if it is not
	silentID    uint64    // the learner that has not answered since silentSince
	silentSince time.Time
}

// manageVotes completes the start, and then keeps this member's vote as it should be. It ends with
// the member.
func (s *Server) manageVotes() {
	defer close(s.managed)
	if !s.awaitCaughtUp() { // before that, it may be replaying an old membership
		return
	}
	v := &votes{Server: s, readyAt: time.Now()}
	logWait := newWaitLogger(s.cfg, "the embedded etcd member is waiting")
	for isComplete := false; ; {
		ctx, cancel := context.WithTimeout(s.streamCtx, promotionTimeout)
		var err error
		if !isComplete {
			err = s.completeStart(ctx)
		}
		if isComplete = err == nil; isComplete {
			err = v.check(ctx)
		}
		cancel()
		if err != nil && s.Err() == nil {
			logWait(err)
		}
		select {
		case <-s.done:
			return
		case <-time.After(votesInterval):
		}
	}
}

// completeStart records that the member's data are worth keeping. A learner must not vote before.
func (s *Server) completeStart(ctx context.Context) error {
	_, err := whileOpen(ctx, s, func() (struct{}, error) {
		s.etcd.Server.Backend().ForceCommit()
		return struct{}{}, nil
	})
	if err == nil {
		err = errors.Join(removeDurably(s.dir.joiningFile()), s.usePermit(ctx))
	}
	if err != nil {
		return fmt.Errorf("complete its first start: %w", err)
	}
	close(s.caughtUp)
	return nil
}

// bootstrapsPair reports whether the cluster with this ID was bootstrapped from c, and has had two
// voters from the start. The ID depends on the addresses of that time, which may not have had TLS.
func (c Config) bootstrapsPair(clusterID string) bool {
	initial := c.initialCluster()
	return len(c.peers()) == 2 && slices.ContainsFunc(
		[]string{initial, strings.ReplaceAll(initial, "https://", "http://")},
		func(initial string) bool {
			view, err := viewAfterBootstrap(c.token(), initial)
			return err == nil && view.id == clusterID
		})
}

func (v *votes) check(ctx context.Context) error {
	self := v.etcd.Server.Cluster().Member(v.etcd.Server.MemberID())
	if self == nil {
		return nil // it was removed, and etcd is about to stop
	}
	others := v.otherMembers()
	if self.IsLearner {
		return v.checkLearner(ctx, others)
	}
	v.settle()
	if len(others) != 1 || others[0].Learner || !v.avoidsTwoVoters() {
		v.secondSince = time.Time{}
		return v.dropSilentLearner(ctx, others)
	}
	return v.checkSecondVoter(ctx, others[0])
}

func (s *Server) avoidsTwoVoters() bool { return s.cfg.AvoidTwoVoters && !s.isBootstrappedPair }

// checkLearner asks for this member's vote, unless it would become a second voter without need.
func (v *votes) checkLearner(ctx context.Context, voters []members.Member) error {
	self := v.etcd.Server.MemberID()
	if len(voters) == 1 && v.avoidsTwoVoters() {
		claimant, err := v.claimant(ctx)
		if err != nil {
			return err
		}
		isInTheWay := v.isJoinerWaiting(joinerIsAlive) && time.Since(v.readyAt) > connectedFor
		if claimant != self && !isInTheWay {
			v.settle()
			return nil
		}
	}
	cluster, err := members.Open(clientURLs(voters), v.cfg.ClientTLS)
	if err == nil {
		defer cluster.Close()
		err = cluster.Promote(ctx, uint64(self))
	}
	if err != nil {
		return fmt.Errorf("it has no vote yet: %w", err)
	}
	return nil
}

// checkSecondVoter gives up this member's vote if the only other member has claimed it.
func (v *votes) checkSecondVoter(ctx context.Context, other members.Member) error {
	claimant, err := v.claimant(ctx)
	if err != nil || uint64(claimant) != other.ID || v.Converting() || v.etcd.Server.Lead() == 0 {
		v.secondSince = time.Time{}
		return err
	}
	if v.secondSince.IsZero() {
		v.secondSince = time.Now()
	}
	if time.Since(v.secondSince) < leaveAfter {
		return nil
	}
	if err := v.leave(ctx, other); err != nil {
		return fmt.Errorf("it is one of two voters, and cannot give up its vote: %w", err)
	}
	return nil
}

// leave removes this member from the cluster, because etcd cannot turn a voter into a learner. Its
// data stay until a start finds the removal confirmed, so a crash at any step loses no voter.
func (s *Server) leave(ctx context.Context, other members.Member) error {
	self := s.etcd.Server.MemberID()
	if err := s.TransferLeadership(ctx, other); err != nil {
		return err
	}
	wantedBack := &pb.PutRequest{Key: droppedKey(self), Value: []byte(leftByItself)}
	if _, err := s.etcd.Server.Put(ctx, wantedBack); err != nil {
		return err
	}
	// The write has brought our copy up to date.
	if claimant, err := s.claimant(ctx); err != nil || uint64(claimant) != other.ID || len(s.otherMembers()) != 1 {
		return err
	}
	cluster, err := members.Open(other.ClientURLs, s.cfg.ClientTLS)
	if err != nil {
		return err
	}
	defer cluster.Close()
	s.isLeaving.Store(true)
	if err := cluster.Remove(ctx, uint64(self)); err != nil {
		s.isLeaving.Store(false)
		return err
	}
	s.finish(ErrRejoining)
	return nil
}

// clientURLs returns those of the voters first, as a learner refuses most requests.
func clientURLs(all []members.Member) []string {
	var voters, learners []string
	for _, m := range all {
		if m.Learner {
			learners = append(learners, m.ClientURLs...)
		} else {
			voters = append(voters, m.ClientURLs...)
		}
	}
	return append(voters, learners...)
}
