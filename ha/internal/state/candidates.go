package state

import (
	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/synchronous"
	"github.com/tanist-ha/tanist/internal/cluster/tags"
	"github.com/tanist-ha/tanist/internal/cluster/takeover"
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
	own.Handicap, _ = takeover.ElectionHandicap(v.Unfitness(), v.Store.Cluster.Members)
	theirs.Handicap, _ = takeover.ElectionHandicap(takeover.UnfitnessOf(m), v.Store.Cluster.Members)
	return theirs.Compare(own, v.Store.Cluster.Status.CurrentSite)
}

// WhyLessFitThan says why this node loses a tie in an election to a member that is fitter. It is
// empty if that member is not.
func (v *View) WhyLessFitThan(name string) string {
	c := &v.Store.Cluster
	own, why := takeover.ElectionHandicap(v.Unfitness(), c.Members)
	if theirs, _ := takeover.ElectionHandicap(takeover.UnfitnessOf(c.Member(name)), c.Members); own <= theirs {
		return ""
	}
	return why
}

// Handicap is the worst reason in a member's key that makes it a worse successor.
func (v *View) Handicap(name string) (takeover.Grade, string) {
	return takeover.UnfitnessOf(v.Store.Cluster.Member(name)).Handicap()
}

// IsBetterSuccessor reports whether a member is a better successor than another.
func (v *View) IsBetterSuccessor(name, other string) bool {
	return v.SuccessorAdvantage(name, other) != ""
}

// SuccessorAdvantage says why a member is a better successor than another, in a text that follows
// "which has". It is empty if it is not. A place in /sync counts first, then fitness, then the
// logical slots that it has, then a short replay, then being in our site, then its
// failover_priority, then a warmed cache. Among equals it is the one with less to replay.
func (v *View) SuccessorAdvantage(name, other string) string {
	const lessReplay = "possibly less WAL to replay"
	textIf := func(isBetter bool, text string) string {
		if isBetter {
			return text
		}
		return ""
	}
	key, warmed := v.SyncKey(), v.WarmedMember()
	own, _ := v.Handicap(name)
	theirs, defect := v.Handicap(other)
	a, b := v.Store.Cluster.Member(name), v.Store.Cluster.Member(other)
	switch {
	case key.Lists(name) != key.Lists(other):
		return textIf(key.Lists(name), "a place in /sync")
	case own != theirs:
		return textIf(own < theirs, "precedence because "+other+" "+defect)
	case v.SlotsLostWith(name) != v.SlotsLostWith(other):
		return textIf(v.SlotsLostWith(name) < v.SlotsLostWith(other), "possibly more of the logical slots")
	case v.HasMuchToReplay(name) != v.HasMuchToReplay(other):
		return textIf(v.HasMuchToReplay(other), lessReplay)
	case a == nil || b == nil:
		return ""
	}
	site := v.Settings.Site
	switch order := takeover.PreferenceOf(a).Compare(takeover.PreferenceOf(b), site); {
	case order > 0 && site != "" && a.Data.Site == site && b.Data.Site != site:
		return "the same site as this node"
	case order != 0:
		return textIf(order > 0, "a higher failover_priority")
	case name != other && (name == warmed || other == warmed):
		return textIf(name == warmed, "a warmed cache")
	}
	// Answers are from different moments, so a difference below 1 MB says nothing.
	return textIf(v.backlog(name)+1<<20 <= v.backlog(other), lessReplay)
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
