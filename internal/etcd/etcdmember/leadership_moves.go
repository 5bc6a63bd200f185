package etcdmember

import (
	"slices"

	"github.com/tanist-ha/tanist/dcs/embedetcd/members"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/internal/cluster/keyfindings"
)

// move is a way to take etcd's leadership to where it would survive a loss of the primary.
type move struct {
	awayFrom   string   // "site" or "host"
	survivors  []uint64 // the IDs of the voters that would be left after that loss
	candidates []uint64 // those of them that may become the leader
}

// planMoves returns etcd's leader, and the moves that would improve its place, the best first. self
// is the name of the etcd member on the primary's host, and st is the primary's status.
func planMoves(all []members.Member, self string, st *ha.Status) (leader members.Member, moves []move) {
	voters := slices.DeleteFunc(slices.Clone(all), func(m members.Member) bool { return m.Learner })
	offHost, offSite := move{awayFrom: "host"}, move{awayFrom: "site"}
	ownSite, isInSite := st.Member.Site, false
	for _, v := range voters {
		if v.Leader {
			leader = v
		}
		if v.Name == self {
			isInSite = isInSite || v.Leader
			continue
		}
		offHost.survivors, offHost.candidates = append(offHost.survivors, v.ID), append(offHost.candidates, v.ID)
		switch member := st.Cluster.Member(v.Name); {
		case member == nil:
			// A witness has no site, but it belongs in one of its own, and so it counts towards the
			// majority. In case it stands beside the primary after all, it is no candidate.
			offSite.survivors = append(offSite.survivors, v.ID)
		case ownSite == "" || member.Data.Site == "": // it may or may not be lost with the primary
		case keyfindings.SameSite(member.Data.Site, ownSite):
			isInSite = isInSite || v.Leader
		default:
			offSite.survivors, offSite.candidates = append(offSite.survivors, v.ID), append(offSite.candidates, v.ID)
		}
	}
	if isInSite && len(offSite.survivors) > len(voters)/2 && len(offSite.candidates) > 0 {
		moves = append(moves, offSite)
	}
	if leader.Name == self {
		moves = append(moves, offHost)
	}
	return leader, moves
}
