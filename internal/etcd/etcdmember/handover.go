package etcdmember

import (
	"context"
	"errors"
	"time"

	"github.com/tanist-ha/tanist/dcs/embedetcd"
	"github.com/tanist-ha/tanist/ha"
)

// handoverTimeout is about twice what it takes to move the vote.
const handoverTimeout = 20 * time.Second

// HandOverVote keeps this member running after node has stopped, until the vote of a cluster of two
// has followed the primary to the other host. Otherwise that primary would lose the DCS with us.
func (m *Member) HandOverVote(ctx context.Context, node *ha.Node) {
	s, st := m.currentServer(), node.Status()
	if s == nil || st == nil || !m.hasTooFewMembers() || !mayLeadElsewhere(st) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, handoverTimeout)
	defer cancel()
	restarted := m.nextStart()
	err := s.AwaitHandover(ctx)
	if errors.Is(err, embedetcd.ErrRejoining) || errors.Is(s.Err(), embedetcd.ErrRejoining) {
		if !m.awaitReady(ctx, restarted) { // as a learner, it has a copy to recover from
			m.log.Warn("the embedded etcd member has given up its vote, and rejoins at its next start")
		}
	} else if err != nil {
		m.log.Warn("the embedded etcd stops with this host, which still has a vote", "error", err)
	}
}

// mayLeadElsewhere reports whether another member is the primary, or may become it. In maintenance
// mode a leader does not hand over when its agent stops, but it may have done so just before.
func mayLeadElsewhere(st *ha.Status) bool {
	if st.Settings.Paused && st.Cluster.LeaderName() == st.Name {
		return false
	}
	return len(st.Cluster.Members) > 1 || len(st.Cluster.Members) == 1 && st.Cluster.Member(st.Name) == nil
}
