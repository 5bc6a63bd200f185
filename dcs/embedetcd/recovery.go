package embedetcd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"go.etcd.io/etcd/server/v3/etcdserver/api/membership"
)

var errNotCaughtUp = errors.New("this member has no complete copy of the DCS (hint: recover on another one; " +
	"if there is none, restart this one with an empty embedetcd.data_dir, and run the command again)")

// CheckRecovery returns the other members if this one may continue without them: see
// [Server.Recover]. It fails if the cluster has a majority, or if any other member answers. So of
// two survivors that reach each other, at most one passes: each asks before it stops answering.
func (s *Server) CheckRecovery(ctx context.Context) (lost []Peer, err error) {
	self := s.etcd.Server.Cluster().Member(s.etcd.Server.MemberID())
	if isJoining, err := exists(s.dir.joiningFile()); self == nil || isJoining || err != nil {
		return nil, cmp.Or(err, errNotCaughtUp)
	}
	others := slices.DeleteFunc(s.etcd.Server.Cluster().Members(), func(m *membership.Member) bool {
		return m.ID == s.etcd.Server.MemberID()
	})
	views, err := askMembers(ctx, s.cfg, others)
	if err != nil {
		return nil, err
	}
	var running []string
	voters, present := 0, 0
	if !self.IsLearner {
		voters, present = 1, 1
	}
	for i, m := range others {
		lost = append(lost, Peer{m.Name, strings.Join(m.PeerURLs, ",")})
		if views[i] != nil {
			running = append(running, m.Name)
		}
		if !m.IsLearner {
			voters++
			if views[i] != nil {
				present++
			}
		}
	}
	switch {
	case present > voters/2 || s.etcd.Server.Lead() != 0 && !self.IsLearner: // a learner never forgets its leader
		return nil, errors.New("the DCS has a majority, or had one a moment ago: there is nothing to recover")
	case len(running) > 0:
		return nil, fmt.Errorf("other members still answer: %s (hint: recover on the survivor with the most WAL, "+
			"and stop the other agents and witnesses until that is done)", strings.Join(running, ", "))
	}
	return lost, nil
}

// askMembers returns the cluster as each of all reports it, or nil for one that runs no etcd or
// does not answer.
func askMembers(ctx context.Context, cfg Config, all []*membership.Member) ([]*clusterView, error) {
	d, err := newCaller(cfg, helloTimeout)
	if err != nil {
		return nil, err
	}
	return d.askMembers(ctx, all)
}

func (d *discovery) askMembers(ctx context.Context, all []*membership.Member) ([]*clusterView, error) {
	views := make([]*clusterView, len(all))
	var asking sync.WaitGroup
	for i, m := range all {
		asking.Go(func() {
			for _, u := range m.PeerURLs {
				if view, err := d.fetchMembers(ctx, u); err == nil {
					views[i] = view
					return
				}
			}
		})
	}
	asking.Wait()
	return views, context.Cause(ctx) // a request that was cancelled is no silence
}

// ErrRecovering is what Err returns after Recover. Stop the member, and start it again at once.
var ErrRecovering = errors.New("it continues without the other members, and must be started again")

// Recover makes this member, the survivor of a lost majority, a cluster of one. If CheckRecovery
// passes, it records the decision on disk and ends the member with [ErrRecovering]. The next start
// drops the others, and keeps the keys and sessions. Writes that had not reached it are lost. That
// start asks the others again: it fails while some answer, and joins them if they have a majority.
//
// The caller must know that the others are off. One that returns and reaches this cluster sets its
// data aside and joins. A majority that runs without reaching it is a second cluster.
func (s *Server) Recover(ctx context.Context) error {
	lost, err := s.CheckRecovery(ctx)
	if err != nil {
		return err
	}
	cluster := s.etcd.Server.Cluster()
	decision := recoveryDecision{cluster.ID().String(), s.etcd.Server.MemberID(), cluster.Members()}
	s.recoverMu.Lock()
	defer s.recoverMu.Unlock()
	if err := s.Err(); err != nil {
		return fmt.Errorf("the member has ended meanwhile: %w", err)
	}
	if err := decision.save(s.dir); err != nil {
		return err
	}
	s.cfg.logger().Warn("the other members of the embedded etcd are confirmed to be off: continuing alone",
		"dropped", fmt.Sprint(lost))
	s.finish(ErrRecovering)
	return nil
}
