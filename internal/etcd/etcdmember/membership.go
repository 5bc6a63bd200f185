package etcdmember

import (
	"context"
	"slices"
	"time"

	"github.com/tanist-ha/tanist/dcs/embedetcd/members"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/internal/etcd/etcdlist"
)

const membersInterval = time.Second

// Members returns the members of etcd, this one included, without their health. The list is that of
// FollowMembers' last check at which this member was running, and nil if it has not run yet.
func (m *Member) Members() []members.Member {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Clone(m.members)
}

// isLearner reports whether this member had no vote at the last check.
func (m *Member) isLearner() bool {
	return slices.ContainsFunc(m.Members(), func(o members.Member) bool { return o.Name == m.config.Name && o.Learner })
}

// FollowMembers calls use with etcd's members whenever their client addresses may have changed, so
// that the agent reaches the DCS through members that its file does not list. While node leads, it
// also claims the vote that a cluster of two has. It reports stale peer addresses as findings, and
// returns when ctx ends.
func (m *Member) FollowMembers(ctx context.Context, node *ha.Node, use func(etcdlist.List)) {
	use(m.savedMembers(ctx))
	for ticks := time.Tick(membersInterval); ; {
		select {
		case <-ctx.Done():
			return
		case <-ticks:
		}
		m.checkMembers(ctx, node, use)
	}
}

// savedMembers serves until this member runs, which it may never do.
func (m *Member) savedMembers(ctx context.Context) etcdlist.List {
	ctx, cancel := context.WithTimeout(ctx, majorityTimeout)
	defer cancel()
	saved, _ := etcdlist.Read(ctx, m.config.MembersFile, m.config.Token) // a start that needs it reports the error
	return saved
}

func (m *Member) checkMembers(ctx context.Context, node *ha.Node, use func(etcdlist.List)) {
	server := m.currentServer()
	if server == nil {
		node.SetFindings("embedetcd-address")
		return
	}
	ctx, cancel := context.WithTimeout(ctx, majorityTimeout)
	defer cancel()
	all := server.Members(ctx)
	if len(all) == 0 {
		return
	}
	node.SetFindings("embedetcd-address", staleAddresses(all)...)
	m.mu.Lock()
	former := m.members
	m.members = all
	m.mu.Unlock()
	isSame := func(a, b members.Member) bool { return slices.Equal(a.ClientURLs, b.ClientURLs) }
	if !slices.EqualFunc(all, former, isSame) {
		var list etcdlist.List
		for _, o := range all {
			list.Members = append(list.Members, etcdlist.Member{Name: o.Name, ClientURLs: o.ClientURLs})
		}
		use(list)
	}
	if st := node.Status(); st != nil && st.Leads(node.Now()) && st.StoreProblem == "" && !st.ShuttingDown {
		if err := server.ClaimVote(ctx); err != nil { // the node reports a DCS that takes no writes
			m.log.Debug("the primary's etcd member has not claimed the vote", "error", err)
		}
	}
}
