package state

import (
	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/synchronous"
	"github.com/tanist-ha/tanist/internal/cluster/tags"
)

// Candidate is a member that is checked for whether it may lead, regardless of its WAL position.
type Candidate struct {
	Member *dcs.Member
	Answer *PeerAnswer // its own report; nil if not polled, so temporary obstacles are unknown
	// SystemID is the cluster's system identifier; empty if unknown.
	SystemID string
	// Sync is /sync if it binds the cluster, and zero otherwise. A member that is not in it may
	// lack acknowledged commits.
	Sync synchronous.Key
	// Cluster is the cluster as it was read, for reasons that apply to every caller; nil if
	// unknown.
	Cluster *dcs.Cluster

	isForSwitchover bool // see SwitchoverCandidate
}

// CandidateIn is a member of c, with its answer if it was polled. SystemID and Sync are left to the
// caller: an operator may fail over to a member outside /sync.
func CandidateIn(c *dcs.Cluster, m *dcs.Member, a *PeerAnswer) Candidate {
	return Candidate{Cluster: c, Member: m, Answer: a}
}

// Barred says why the member may not lead, as a phrase that follows its name. It is empty if it
// may, as far as is known.
func (c Candidate) Barred() string {
	f := CandidateFactsOf(c)
	if why := f.Objection(); why != "" || !c.isForSwitchover {
		return why
	}
	return switchoverObjection(c)
}

// CandidateFacts are the facts that decide whether a member may lead.
type CandidateFacts struct {
	Never          bool   // its tags forbid it to lead
	NoWatchdog     string // why it cannot arm a required watchdog; known only for this node
	standsAside    bool   // it reports that its watchdog, guard or pre_promote has failed
	isLeaving      bool   // its agent is shutting down
	NoStore        bool   // it does not reach the store, where the leader key is
	Unfit          string // why its server could not be promoted
	Unasked        bool   // it is not in /failsafe, so a leader without a store would not contact it
	hasForeignData bool   // its data belongs to another cluster
	isAsynchronous bool   // it is not in /sync, and may lack acknowledged commits
	isReplaced     bool   // it is in /sync, but with other data than it has now
}

// Objection is the one list of reasons why a member may not lead. Elections, hand-overs, the checks
// of requests, prompts and explanations all use it.
func (f *CandidateFacts) Objection() string {
	switch {
	case f.Never:
		return "is tagged as nofailover"
	case f.NoWatchdog != "":
		return "must have a watchdog and cannot arm it: " + f.NoWatchdog
	case f.standsAside:
		return "stands aside: its watchdog, guard or pre_promote has failed"
	case f.isLeaving:
		return "is shutting down"
	case f.NoStore:
		return "does not reach the store"
	case f.Unfit != "":
		return "cannot be promoted: " + f.Unfit
	case f.Unasked:
		return "is not in /failsafe"
	case f.hasForeignData:
		return "has the data of another cluster"
	case f.isAsynchronous:
		return "is not in /sync: it may lack acknowledged commits"
	case f.isReplaced:
		return "has a data directory that was replaced: it may lack acknowledged commits"
	}
	return ""
}

// CandidateFactsOf returns the facts that any node can know about a member.
func CandidateFactsOf(c Candidate) CandidateFacts {
	f := CandidateFacts{
		Never:          NeverLeads(c.Member),
		isAsynchronous: c.Sync.Leader != "" && !c.Sync.Lists(c.Member.Name),
	}
	if a := c.Answer; a != nil {
		f.Never, f.standsAside = f.Never || a.Tags.NoFailover, a.WatchdogFailed
		f.Unfit, f.isLeaving, f.NoStore = a.Unfit, a.Leaving, a.NoStore
		f.isReplaced = a.Replaced && c.Sync.Leader != ""
		f.hasForeignData = a.SystemID != "" && c.SystemID != "" && a.SystemID != c.SystemID
	}
	return f
}

// Candidate is another member as this node knows it.
func (v *View) Candidate(m *dcs.Member, a *PeerAnswer) Candidate {
	c := CandidateIn(&v.Store.Cluster, m, a)
	c.SystemID = v.LocalSystemID()
	return c
}

// ElectionCandidate is [View.Candidate] for a member that may not have received all of the last
// leader's WAL, so that /sync counts.
func (v *View) ElectionCandidate(m *dcs.Member, a *PeerAnswer) Candidate {
	c := v.Candidate(m, a)
	c.Sync = v.SyncKey()
	return c
}

// NeverLeads reports whether the tags of m keep it from leading.
func NeverLeads(m *dcs.Member) bool { return tags.Failover(m.Data.Tags).Never }

// FailoverPriority is a member's failover_priority: 1 unless set, and 0 with nofailover.
func FailoverPriority(m *dcs.Member) int { return tags.Failover(m.Data.Tags).Priority }

// IsBetterSuccessor reports whether a member is a better successor than another. A place in /sync
// counts first, then the logical slots that it has, then its failover_priority.
func (v *View) IsBetterSuccessor(name, other string) bool {
	if k := v.SyncKey(); k.Lists(name) != k.Lists(other) {
		return k.Lists(name)
	}
	if a, b := v.SlotsLostWith(name), v.SlotsLostWith(other); a != b {
		return a < b
	}
	a, b := v.Store.Cluster.Member(name), v.Store.Cluster.Member(other)
	return a != nil && b != nil && FailoverPriority(a) > FailoverPriority(b)
}

// mayTakeOver reports whether a member that has all of our WAL may lead. Its key may have expired
// meanwhile.
func mayTakeOver(v *View, a *PeerAnswer) bool {
	m := v.Store.Cluster.Member(a.Name)
	if m == nil {
		m = &dcs.Member{Name: a.Name}
	}
	c := v.Candidate(m, a)
	if h := v.Handover; h != nil && h.Request != 0 && h.Candidate == "" { // a switchover can be abandoned
		c = v.ElectionCandidate(m, a)
	}
	return c.Barred() == "" && successorHasSlots(v, a)
}
