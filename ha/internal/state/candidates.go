package state

import (
	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/synchronous"
	"github.com/tanist-ha/tanist/internal/cluster/tags"
	"github.com/tanist-ha/tanist/internal/cluster/takeover"
	"github.com/tanist-ha/tanist/postgres"
)

// Candidate is what this node knows about whether another member may lead. /sync does not count: an
// operator may fail over to a member outside it.
func (v *View) Candidate(m *dcs.Member, a *PeerAnswer) takeover.Facts {
	return takeover.FactsOf(m, a, v.LocalSystemID(), synchronous.Key{})
}

// ElectionCandidate is [View.Candidate] for a member that may not have received all of the last
// leader's WAL, so that /sync counts.
func (v *View) ElectionCandidate(m *dcs.Member, a *PeerAnswer) takeover.Facts {
	return takeover.FactsOf(m, a, v.LocalSystemID(), v.SyncKey())
}

// RequestTerms are the terms on which this leader hands over for the request f.
func (v *View) RequestTerms(f *dcs.Failover) takeover.Terms {
	t := takeover.Terms{
		Purpose: takeover.Switchover, Named: f.Candidate != "", Replayed: f.Version != 0,
		Settings: &v.Settings, Cluster: &v.Store.Cluster, SystemID: v.LocalSystemID(), Sync: v.SyncKey(),
	}
	t.Leader, _ = LocalPosition(&v.Local)
	if f.Leader == "" {
		t.Purpose = takeover.Failover
	}
	if v.SwitchoverNeedsSlots(f) {
		t.Slots = v.SurvivingSlotNames()
	}
	return t
}

// NeverLeads reports whether the tags of m keep it from leading.
func NeverLeads(m *dcs.Member) bool { return tags.Failover(m.Data.Tags).Never }

// FailoverPriority is a member's failover_priority: 1 unless set, and 0 with nofailover.
func FailoverPriority(m *dcs.Member) int { return tags.Failover(m.Data.Tags).Priority }

// ComparePreference is above zero if m goes before this node in an election at equal positions. All
// members take the last leader's site from /status, so that no two of them wait for each other.
func (v *View) ComparePreference(m *dcs.Member) int {
	own := takeover.Preference{Site: v.Settings.Site, Priority: v.Settings.Tags.FailoverPriority}
	theirs := takeover.PreferenceOf(m)
	own.LacksLocale = v.Ailment(postgres.LocaleMissing) != nil
	if own.LacksLocale != theirs.LacksLocale && !takeover.ElectsByLocale(v.Store.Cluster.Members) {
		own.LacksLocale, theirs.LacksLocale = false, false
	}
	return theirs.Compare(own, v.Store.Cluster.Status.CurrentSite)
}

// LosesByLocale reports whether a member goes before this node because only this node lacks a
// locale.
func (v *View) LosesByLocale(name string) bool {
	return v.Ailment(postgres.LocaleMissing) != nil && !v.LacksLocale(name) &&
		takeover.ElectsByLocale(v.Store.Cluster.Members)
}

// LacksLocale reports whether a member's key says that it lacks the locale of a database.
func (v *View) LacksLocale(name string) bool {
	m := v.Store.Cluster.Member(name)
	return m != nil && m.Data.TanistLacksLocale
}

// IsBetterSuccessor reports whether a member is a better successor than another. A place in /sync
// counts first, then having all locales, then the logical slots that it has, then a short replay,
// then being in our site, then its failover_priority, then a warmed cache. Among equals it is the
// one with less to replay.
func (v *View) IsBetterSuccessor(name, other string) bool {
	if k := v.SyncKey(); k.Lists(name) != k.Lists(other) {
		return k.Lists(name)
	}
	if a, b := v.LacksLocale(name), v.LacksLocale(other); a != b {
		return b
	}
	if a, b := v.SlotsLostWith(name), v.SlotsLostWith(other); a != b {
		return a < b
	}
	if a, b := v.HasMuchToReplay(name), v.HasMuchToReplay(other); a != b {
		return b
	}
	a, b := v.Store.Cluster.Member(name), v.Store.Cluster.Member(other)
	if a == nil || b == nil {
		return false
	}
	order := takeover.PreferenceOf(a).Compare(takeover.PreferenceOf(b), v.Settings.Site)
	switch warmed := v.WarmedMember(); {
	case order != 0:
		return order > 0
	case name != other && (name == warmed || other == warmed):
		return name == warmed
	}
	// Answers are from different moments, so a difference below 1 MB says nothing.
	return v.backlog(name)+1<<20 <= v.backlog(other)
}

// WarmedMember is the member whose cache was warmed for the present hand-over, if any.
func (v *View) WarmedMember() string {
	if v.Handover != nil {
		return v.Handover.Internal.Warmed
	}
	return v.Internal.Checkpoint.Warmed
}

func (v *View) backlog(name string) uint64 {
	p := v.Peers[name]
	return takeover.Backlog(&p.Answer)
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
	return c.Barred() == "" && successorHasSlots(v, a) &&
		(v.Handover == nil || !v.OwesDiskProbe(a.Name, v.Handover.Internal.DiskProbeDue))
}

// HasMuchToReplay reports whether a member's last answer shows that its promotion would take long.
func (v *View) HasMuchToReplay(name string) bool { return v.backlog(name) > takeover.MaxBacklog }
