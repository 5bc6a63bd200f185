package state

import (
	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/synchronous"
	"github.com/tanist-ha/tanist/internal/cluster/tags"
)

// Candidate is a member that is checked for whether it may lead, regardless of its WAL position.
type Candidate struct {
	Member *dcs.Member
	Answer *PeerAnswer // its own report; nil: it was not asked, so temporary obstacles are unknown
	// SystemID is that of the cluster; "": unknown.
	SystemID string
	// Sync is /sync where it binds the cluster: a member that is not in it may lack acknowledged
	// commits. Zero: it does not.
	Sync synchronous.Key
	// Cluster is the cluster as it was read, for reasons that hold wherever the question is asked;
	// nil: unknown.
	Cluster *dcs.Cluster
}

// CandidateIn is a member of c, with its answer if it was asked. The rules, the REST API and
// tanistctl all begin here, so a reason that depends on the cluster reaches each of them. SystemID
// and Sync are left to the caller: an operator may fail over to a member outside /sync.
func CandidateIn(c *dcs.Cluster, m *dcs.Member, a *PeerAnswer) Candidate {
	return Candidate{Cluster: c, Member: m, Answer: a}
}

// Barred says why the member may not lead, as a phrase that follows its name; "": it may, as far as
// is known.
func (c Candidate) Barred() string {
	f := CandidateFactsOf(c)
	return f.Objection()
}

// CandidateFacts are what counts when a member is asked whether it may lead.
type CandidateFacts struct {
	Never        bool   // its tags say that it never leads
	NoWatchdog   string // why it cannot arm a watchdog that it must have; known only of this node
	aside        bool   // it answers that it stands aside: one flag tells all causes of View.StandsAside
	Unfit        string // why its server could not be promoted
	Unasked      bool   // it is not in /failsafe: a leader without a store would not ask it
	stranger     bool   // its data is of another cluster
	asynchronous bool   // it is not in /sync, and may lack acknowledged commits
}

// Objection is the one list of reasons why a member may not lead. Races, hand-overs, the checks of
// requests, prompts and explanations all ask here.
func (f *CandidateFacts) Objection() string {
	switch {
	case f.Never:
		return "is tagged as nofailover"
	case f.NoWatchdog != "":
		return "must have a watchdog and cannot arm it: " + f.NoWatchdog
	case f.aside:
		return "stands aside: its watchdog, guard or pre_promote has failed"
	case f.Unfit != "":
		return "cannot be promoted: " + f.Unfit
	case f.Unasked:
		return "is not in /failsafe"
	case f.stranger:
		return "has the data of another cluster"
	case f.asynchronous:
		return "is not in /sync: it may lack acknowledged commits"
	}
	return ""
}

// CandidateFactsOf are those that everybody can know of a member.
func CandidateFactsOf(c Candidate) CandidateFacts {
	f := CandidateFacts{Never: NeverLeads(c.Member), asynchronous: c.Sync.Leader != "" && !c.Sync.Lists(c.Member.Name)}
	if a := c.Answer; a != nil {
		f.Never, f.aside = f.Never || a.Tags.NoFailover, a.WatchdogFailed
		f.Unfit = a.Unfit
		f.stranger = a.SystemID != "" && c.SystemID != "" && a.SystemID != c.SystemID
	}
	return f
}

// Candidate is another member as this node knows it.
func (v *View) Candidate(m *dcs.Member, a *PeerAnswer) Candidate {
	c := CandidateIn(&v.Store.Cluster, m, a)
	c.SystemID = v.LocalSystemID()
	return c
}

// ElectionCandidate is another member where it is asked whether it may lead without having been given all of
// the last leader's log.
func (v *View) ElectionCandidate(m *dcs.Member, a *PeerAnswer) Candidate {
	c := v.Candidate(m, a)
	c.Sync = v.SyncKey()
	return c
}

// NeverLeads reports whether the tags of m keep it from leading.
func NeverLeads(m *dcs.Member) bool { return tags.Failover(m.Data.Tags).Never }

// FailoverPriority is a member's failover_priority: 1 unless set, and 0 with nofailover.
func FailoverPriority(m *dcs.Member) int { return tags.Failover(m.Data.Tags).Priority }

// IsBetterSuccessor reports whether a member is a better successor than another. A place in /sync counts
// first, then the logical slots that it has, then its failover_priority.
func (v *View) IsBetterSuccessor(name, other string) bool {
	if k := v.SyncKey(); k.Lists(name) != k.Lists(other) {
		return k.Lists(name)
	}
	if a, b := v.SlotsLostWith(name), v.SlotsLostWith(other); a != b {
		return a < b
	}
	a, b := FindMember(&v.Store.Cluster, name), FindMember(&v.Store.Cluster, other)
	return a != nil && b != nil && FailoverPriority(a) > FailoverPriority(b)
}

// takesOver reports whether a member that has all of our log may lead. Its key may have expired
// meanwhile.
func takesOver(v *View, a *PeerAnswer) bool {
	m := FindMember(&v.Store.Cluster, a.Name)
	if m == nil {
		m = &dcs.Member{Name: a.Name}
	}
	c := v.Candidate(m, a)
	if h := v.Handover; h != nil && h.Request != 0 && h.Candidate == "" { // a switchover can be given up
		c = v.ElectionCandidate(m, a)
	}
	return c.Barred() == "" && heirHasSlots(v, a)
}
