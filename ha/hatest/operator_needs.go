package hatest

import (
	"slices"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/pgmodel"
)

// Whether a person is needed is read from the world, like whether a commit is due. A wait for which
// this file finds no need is a violation.

// needOfPerson returns the first state that only a person can end, after the last fault. It is nil
// if there is none.
func (w *World) needOfPerson() *need {
	c, err := w.cluster()
	if err != nil {
		return nil
	}
	d := duty{w, c, w.settings()}
	if op := w.newSwitchOperator(); op != nil && op.isRollbackStuck() {
		return w.rollbackNeed(op)
	}
	if c.Leader == nil {
		return d.needOfElection()
	}
	leader := w.node(c.Leader.Name)
	for _, n := range w.nodes {
		switch {
		case n == leader || n.isRemoved || n.server.StreamsFrom(leader.server):
		case n.hasOtherDatabaseThan(leader):
			return w.otherDatabaseNeed(n)
		case n.server.Unserved(leader.server):
			return w.reinitNeed(n, "needs WAL that its upstream has removed")
		case n.copiedLostBranch(leader.server):
			return w.reinitNeed(n, "is an incomplete copy of a branch that the leader has left")
		}
	}
	return nil
}

// needOfElection is the need for an operator to choose a leader. It is nil while another fault
// would keep that choice from working: the operator repairs that first.
func (d duty) needOfElection() *need {
	if d.keys.Leader != nil || d.set.Paused || d.incumbent() != nil || !d.areLiveMembersSound() {
		return nil
	}
	if d.source != nil && d.lagsBehindIncompleteCopy() {
		return d.electionNeed("the newest copy is incomplete, and all others lag too far")
	}
	if best, _ := d.bestCompleteCopy(); d.followsSource() && len(d.manualPromotions) > 0 && best != nil &&
		d.lagsBehindStatus(best) && d.exempt(exemptUndonePromotion) {
		return d.electionNeed("/status has the position of a promotion by hand, which a rewind has undone")
	}
	if r := d.keys.CurrentRestore(); r != nil && !d.keys.LedSinceRestore() { // no other member is elected
		if d.node(r.Member).server.Observe().Replaced == nil || d.keys.Sync == nil {
			return nil
		}
		return d.electionNeed("the first leader of a rollback has a new clone, which lacks commits")
	}
	var why string
	for _, n := range d.nodes {
		if !d.isCandidate(n) || n.server.RefusesTimeline() {
			continue
		}
		if d.awaitsUnlistedRestorer(n) && d.exempt(exemptRestoredUnlisted) {
			continue
		}
		if _, why = d.whyNotElected(n); why == "" {
			return nil
		}
	}
	if why == "" || d.followsSource() {
		return nil
	}
	return d.electionNeed(why)
}

// awaitsUnlistedRestorer reports whether the server of n stays down until it can get WAL from the
// member that a restore names, while that member needs the position of n: it has not led for long
// enough to enter /failsafe.
func (d duty) awaitsUnlistedRestorer(n *node) bool {
	r, at := d.keys.CurrentRestore(), n.server.Position()
	return r != nil && d.keys.Failsafe[r.Member] == "" && d.keys.Failsafe[n.memberName] != "" &&
		n.server.PID() == 0 && (uint32(at.Timeline) < r.Timeline || uint64(at.LSN) <= r.Fork)
}

// areLiveMembersSound reports whether the only faults are members that are down.
func (d duty) areLiveMembersSound() bool {
	isTroubled := func(n *node) bool {
		isCut := func(o *node) bool { return o.agent != nil && !n.Reaches(o.name) }
		return n.agent != nil && (n.isPatroni || !d.isSound(n) || !d.reachesStore(n) ||
			n.server.Faults.HungArchive || slices.ContainsFunc(d.nodes, isCut))
	}
	return !d.hasFaultyNamesake() && !d.storeReadOnly && !slices.ContainsFunc(d.nodes, isTroubled)
}

// whyNotElected says why no election chooses a candidate unless an operator accepts a loss of
// commits, and which exemption applies until then. Both are empty if an election may choose it.
func (d duty) whyNotElected(n *node) (exemption, string) {
	isSilentInFailsafe := func(o *node) bool {
		return o != n && d.keys.Failsafe[o.memberName] != "" && !d.reportsPosition(o, n)
	}
	switch {
	case d.keys.Failsafe[n.memberName] == "" && slices.ContainsFunc(d.nodes, isSilentInFailsafe):
		return exemptFailsafeSilent, "a member of /failsafe reports no position"
	case !d.isProven(n):
		return exemptUnproven, "/sync and the votes prove no candidate"
	case d.lags(n):
		return exemptLagging, "the candidates lag too far"
	case d.isOrHidesBehind(n, d.isOnUnknownBranch):
		return exemptLagging, "two branches have acknowledged commits, and the newer one lags too far"
	case d.isOrHidesBehind(n, d.wasStoppedBeforeLostPrimary):
		return exemptNoCandidate, "a standby was shut down before the primary, which is lost"
	}
	return "", ""
}

// isOrHidesBehind reports whether n is blocked, or a member that it must let go first.
func (d duty) isOrHidesBehind(n *node, isBlocked func(*node) bool) bool {
	return slices.ContainsFunc(d.nodes, func(o *node) bool {
		return (o == n || o.mayReportPosition(n) && isAhead(o, n) && !o.isBarred()) && isBlocked(o)
	})
}

// isOnUnknownBranch reports whether n lags too far on a timeline that is newer than the last
// leader's in the store. That takes a promotion by hand, or a store that has forgotten one.
func (d duty) isOnUnknownBranch(n *node) bool {
	at, status := n.server.Position(), d.keys.Status
	return (len(d.manualPromotions) > 0 || !d.storeLostAt.IsZero()) && uint32(at.Timeline) > status.Timeline &&
		int64(status.Optime)-int64(at.LSN) > d.set.MaximumLagOnFailover
}

// wasStoppedBeforeLostPrimary reports whether n has to wait for a last primary that reports no
// position, or has no member key (safety 3.11).
func (d duty) wasStoppedBeforeLostPrimary(n *node) bool {
	isLost := func(p *node) bool {
		return p != nil && p != n && (!d.reportsPosition(p, n) || !d.reachesStore(p) && !hasMemberKey(&d.keys, p))
	}
	at := n.server.Position()
	isOutdated := uint32(at.Timeline) < d.keys.Reserved.Timeline || uint64(at.LSN) < d.keys.Status.Optime
	s := &n.shutdown
	return s.wasClean && (!s.followedLoss || isOutdated) && syncKeyOf(d.keys.Sync).Leader == "" &&
		(isLost(d.lastHolder) || isLost(d.node(d.keys.Status.Leader)))
}

// lagsBehindIncompleteCopy reports whether a standby leader was rewound or cloned from the source,
// its copy stays incomplete, and the best of the other members lacks too much to lead.
func (d duty) lagsBehindIncompleteCopy() bool {
	best, hasIncomplete := d.bestCompleteCopy()
	return best != nil && hasIncomplete && d.lagsBehindStatus(best)
}

// lagsBehindStatus reports whether n lacks too much of the position in /status to lead.
func (d duty) lagsBehindStatus(n *node) bool {
	at, status := n.server.Position(), d.keys.Status
	return uint32(at.Timeline) < status.Timeline || int64(status.Optime)-int64(at.LSN) > d.set.MaximumLagOnFailover
}

// bestCompleteCopy is the member with the most WAL among those whose data have been consistent.
func (w *World) bestCompleteCopy() (best *node, hasIncomplete bool) {
	for _, n := range w.nodes {
		switch o := n.server.Observe(); {
		case o.DataDir != postgres.DataDirReady || o.NeverConsistent:
			hasIncomplete = true
		case best == nil || isAhead(n, best):
			best = n
		}
	}
	return best, hasIncomplete
}

// needOfArchive is the need of a standby whose next WAL is only in an archive that hangs, while the
// faults are held. It is nil if there is no such standby, or if a clone could not be made.
func (w *World) needOfArchive() *need {
	c, err := w.cluster()
	d := duty{w, c, w.settings()}
	l := d.incumbent()
	if err != nil || l == nil || d.set.Paused || d.hasFaultyNamesake() || !d.reachesStore(l) || !d.isSound(l) {
		return nil
	}
	for _, n := range w.nodes {
		_, runs := n.server.StandbySince()
		if runs && n.server.Faults.HungArchive && n.server.Unserved(l.server) &&
			d.isSound(n) && d.reachesStore(n) && n.Reaches(l.name) {
			return w.reinitNeed(n, "needs WAL that only a hanging archive has")
		}
	}
	return nil
}

// copiedLostBranch reports whether a standby was cloned or rewound from a branch that its leader
// has left since. Such a copy never becomes consistent (A10).
func (n *node) copiedLostBranch(leader *pgmodel.Server) bool {
	log := n.server.Log()
	return n.server.Observe().NeverConsistent && len(log) > 0 && !leader.Has(log[len(log)-1])
}

// systemID identifies the database of n. It is empty if there is none.
func (n *node) systemID() string {
	if c := n.server.Observe().Control; c != nil {
		return c.SystemID
	}
	return ""
}

// hasOtherDatabaseThan reports whether two members were bootstrapped separately, and a wiped store
// has let both open their databases.
func (n *node) hasOtherDatabaseThan(o *node) bool {
	return !n.w.wipedAt.IsZero() && n.systemID() != "" && o.systemID() != "" && n.systemID() != o.systemID()
}
