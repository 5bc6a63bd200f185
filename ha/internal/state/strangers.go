package state

import (
	"fmt"

	"github.com/tanist-ha/tanist/internal/cluster/identity"
	"github.com/tanist-ha/tanist/postgres"
)

// An address proves nothing: it may have been given to another member or another cluster (safety
// 11.4). What a stranger answers there is folded as if nobody had answered, so no rule sees it.

// withoutStranger returns a, or the lack of an answer if it is not that of the member we asked.
func (v *View) withoutStranger(a PeerAnswer) PeerAnswer {
	asked := identity.Agent{Scope: v.Self.Scope, Name: a.Name, SystemID: v.SystemID()}
	if u := v.Store.Cluster.Upgrade; u != nil && isReplacedBy(u, a.SystemID) {
		asked.SystemID = "" // a member that was not upgraded yet
	}
	answers := identity.Agent{Scope: a.Scope, Name: a.SelfName, SystemID: a.SystemID}
	if err := identity.Check(asked, answers); err != nil {
		return PeerAnswer{Name: a.Name, Problem: err.Error()}
	}
	return a
}

// whyNotLeadersServer says why we discard nothing on the word of the server that answered at the
// leader's address: the store shows the leader on another timeline. A promoted copy of the cluster
// has our system identifier and passwords. The result is empty if l demands no discard.
func (v *View) whyNotLeadersServer(l *postgres.Lineage) string {
	m, reserved := v.LeaderMember(), postgres.Timeline(v.Store.Cluster.Reserved.Timeline)
	if l == nil || l.InRecovery || v.Settings.StandbyCluster || m == nil || m.Data.Timeline == 0 ||
		l.Timeline == postgres.Timeline(m.Data.Timeline) || l.Timeline == reserved {
		return ""
	}
	own, _, known := postgres.StandingOf(v.Local.Obs)
	if known && own.SystemID != l.SystemID ||
		known && !l.Gone && postgres.Diverged(own, *l).Divergence == postgres.DivergenceNone {
		return ""
	}
	return fmt.Sprintf("the server at the address of %s is on timeline %d, and the DCS shows that member on %d",
		m.Name, l.Timeline, m.Data.Timeline)
}
