package doctor

import (
	"context"
	"slices"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/internal/cluster/catalog"
)

// A switchover to a member that nobody can follow would leave the cluster without a standby, and in
// strict mode without commits. It is refused on proof only: the leader was rejected just now, and
// no other member has got in. Elections and failovers never ask.

// Unfollowable says for those candidates of a switchover that nobody could follow why that is so,
// as a phrase that follows the name. Other members are asked only if the leader is rejected.
func (m *Member) Unfollowable(ctx context.Context, c dcs.Cluster, candidates []string) map[string]string {
	st := m.Node.Status()
	others := slices.DeleteFunc(slices.Clone(c.Members), func(o dcs.Member) bool { return o.Name == st.Name })
	var own []contact
	for i := range others {
		if slices.Contains(candidates, others[i].Name) {
			own = append(own, loginTo(st, ReplicationLogin, &others[i]))
		}
	}
	checks := m.contactAll(ctx, own)
	isLeaderAdmitted := st.Name == c.LeaderName() && len(findingsOf(checks)) == 0
	if !isLeaderAdmitted && m.Get != nil {
		checks = append(checks, checksOf(Ask(ctx, m.Get, others, Replication))...)
	}
	return unfollowable(c.LeaderName(), checks)
}

// Unfollowable is [Member.Unfollowable] for a caller outside the cluster. It also returns the
// findings about all logins for replication.
func Unfollowable(leader string, replies []Reply) (map[string]string, []finding.Finding) {
	checks := checksOf(replies)
	return unfollowable(leader, checks), findingsOf(checks)
}

func unfollowable(leader string, checks []Check) map[string]string {
	why := map[string]string{}
	for _, c := range checks {
		admits := func(o Check) bool { return o.Name == ReplicationLogin && o.Peer == c.Peer && o.Outcome == Passed }
		if c.Name == ReplicationLogin && c.Member == leader && c.Outcome == Failed &&
			!slices.ContainsFunc(checks, admits) {
			why[c.Peer] = "would have no standby, as no member can log in to it for replication: " + c.Detail +
				" (tanistctl doctor says more; failover goes ahead all the same)"
		}
	}
	return why
}

func checksOf(replies []Reply) (all []Check) {
	for _, r := range replies {
		all = append(all, r.Checks...)
	}
	return all
}

// IsSelfChecked reports whether the agents look for findings of that kind now and then.
func IsSelfChecked(kind finding.Kind) bool { return catalog.Of(kind).SelfCheck != "" }
