package hatest

import (
	"slices"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/pgmodel"
)

// onPromoted checks a server that has just been promoted.
func (w *World) onPromoted(n *node) {
	at := n.server.Position()
	w.logf("%s promoted: timeline %d at %s", n.name, at.Timeline, at.LSN)
	if n.agent != nil {
		n.agent.clusterAtAcquire = nil
	}
	w.freezeAtPromotion(n)
	w.checkHasRestartedRows(n)
	w.allowLeftBehindRows(n)
	w.detectDuplicateTimeline(n)
	w.detectLostReservation(n)
	w.detectHiddenRollback(n)
	w.checkMostRecentWAL(n)
	w.checkLostRows(n)
}

// whyForced returns the exemption of a primary that an operator has chosen, or the empty one.
func (w *World) whyForced(n *node) exemption {
	c, err := w.cluster()
	isNamed := err == nil && c.Failover != nil && c.Failover.Leader == "" && c.Failover.Candidate == n.memberName
	switch {
	case n.hasRivalPrimary:
		return exemptManualBranch
	case isNamed || w.clock.Now.Before(n.namedUntil) || n.election.wasNamed:
		return exemptNamedCandidate
	}
	return ""
}

// noteFailoverRequest records which member an operator lets lead at the cost of rows.
func (w *World) noteFailoverRequest(f dcs.Failover) {
	for _, n := range w.nodes {
		if f.Leader == "" && n.memberName == f.Candidate {
			n.namedUntil = w.clock.Now.Add(time.Minute)
		}
	}
}

// checkLostRows judges the acknowledged rows that a new primary lacks, and forgets them.
func (w *World) checkLostRows(n *node) {
	isExemptRival := func(o *node) bool { return o != n && o.server.Writable() && w.endsByLostKeys(o, n) }
	if n.server.Writable() && slices.ContainsFunc(w.nodes, isExemptRival) {
		return // the history has ended, and n lacks the rows that the other primary has acknowledged
	}
	var lost []commit
	w.commits = slices.DeleteFunc(w.commits, func(c commit) bool {
		isLost := !n.server.Has(w.rows[c.row-1].record)
		if isLost && !w.exempt(c.exemption) {
			lost = append(lost, c)
		}
		return isLost
	})
	if len(lost) == 0 || w.exempt(w.whyForced(n)) {
		return
	}
	last := w.rows[lost[len(lost)-1].row-1]
	switch i := slices.IndexFunc(lost, func(c commit) bool { return c.isGuaranteed }); {
	case i >= 0:
		r := w.rows[lost[i].row-1]
		w.violate("%s is a primary and lacks row %d, which %s had acknowledged %.1f s ago; /sync is %+v",
			n.name, r.row, r.node.name, w.clock.Now.Sub(r.ackedAt).Seconds(), w.syncKey())
	case n.agent != nil && n.agent.maySkipArchive && !w.trustedRestoredSyncKey(n, last.node):
		w.violate("%s could have been promoted without its archive, which may have row %d", n.name, last.row)
	case last.node == n && n.election.at.Before(last.at):
		w.violate("%s is the primary again without an election, and lacks row %d, which it had acknowledged (C8)",
			n.name, last.row)
	default:
		w.checkLossIsBounded(n, lost)
	}
}

// trustedRestoredSyncKey reports whether the store lost /sync while former led, and n could not
// know that when it was elected (A8).
func (w *World) trustedRestoredSyncKey(n, former *node) bool {
	return !n.election.sawStoreChange && former != nil && former.election.at.Before(w.storeLostAt) &&
		w.exempt(exemptSyncKeyLost)
}

// lastPublishedRow is the newest of the lost rows whose position its leader must have published: it
// has acknowledged commits for W and loop_wait after it.
func (w *World) lastPublishedRow(lost []commit) writtenRow {
	r, next, served := w.rows[lost[0].row-1], w.rows[lost[len(lost)-1].row-1], time.Duration(0)
	for _, c := range slices.Backward(lost) {
		x := w.rows[c.row-1]
		if served += min(next.ackedAt.Sub(x.ackedAt), time.Second); x.end.Timeline != next.end.Timeline {
			served = 0
		}
		if next = x; served > w.longestTTL+w.longestLoopWait {
			return x
		}
	}
	return r
}

// checkLossIsBounded compares an asynchronous loss with maximum_lag_on_failover. The members know
// a leader's position only as it was last published, so its newest rows do not count.
func (w *World) checkLossIsBounded(n *node, lost []commit) {
	first, last := w.rows[lost[0].row-1], w.lastPublishedRow(lost)
	bytes := int64(last.end.LSN) - int64(first.end.LSN)
	isNearPublished := last.node != nil && int64(n.election.published)-int64(first.end.LSN) <= n.election.maximumLag
	switch {
	case bytes <= n.election.maximumLag:
		w.exempt(exemptAsynchronous)
	case laterOf(w.unpublishedAt, w.storeLostAt).After(first.at),
		isNearPublished && n.election.published < last.node.overdueStatus:
		w.exempt(exemptUnpublished)
	case isNearPublished && n.election.published < last.node.unpublishedEnd:
		w.exempt(exemptRestarted)
	case isNearPublished && n.election.published < n.failsafeLSN && n.failsafeAgent != n.agent:
		w.exempt(exemptFailsafeForgotten)
	case n.election.ownTimeline > last.end.Timeline && w.isForgotten(n.election.ownTimeline):
		w.exempt(exemptForgottenTimeline)
	default:
		w.violate("%s is a primary and lacks %d bytes that %s had long acknowledged; maximum_lag_on_failover is %d",
			n.name, bytes, last.node.name, n.election.maximumLag)
	}
}

// isForgotten reports whether a timeline began before the store last lost its reservations.
func (w *World) isForgotten(timeline postgres.Timeline) bool {
	for start, at := range w.promotedAt {
		if start.Timeline == timeline && at.Before(w.storeLostAt) {
			return true
		}
	}
	return false
}

// noteUnpublishedEnd records the end of the WAL when a leader asks for more authority, and cannot
// publish its position with that: it takes its key over, or its server does not answer yet. It
// also records the position that a leader then sends to make up for it: the store may not take it.
func (a *agent) noteUnpublishedEnd(action ha.Action) {
	acquire, _ := action.(ha.AcquireKey)
	renew, renews := action.(ha.RenewKey)
	if status := renew.Request.Status; status != nil && a.hasOmittedStatus {
		a.n.overdueStatus = postgres.LSN(status.Optime)
	}
	if _, acquires := action.(ha.AcquireKey); acquires || renews {
		a.hasOmittedStatus = renew.Request.Status == nil
	}
	if acquire.Request.Takeover != nil || renews && a.machine.View().Local.Obs.SQL == nil {
		a.n.unpublishedEnd = a.n.server.Position().LSN
	}
}

// election is a node's last decision to lead.
type election struct {
	at         time.Time
	wasNamed   bool // by an operator's failover
	maximumLag int64
	published  postgres.LSN      // the last leader's position in /status
	timeline   postgres.Timeline // of that position
	longestTTL time.Duration     // that its agent knew of
	standbys   []standbySnapshot // the others that ran

	ownTimeline postgres.Timeline // of the node itself

	lacksReleasedWAL bool // and so do all others that take part
	sawStoreChange   bool // its agent knew that the store was wiped or restored
	wasPaused        bool // its agent was in maintenance mode
	lacksConfig      bool // the store had no /config
	// mayHaveMissedRemoval says that its agent had lost the store before that, last saw itself in
	// /failsafe, and has waited for W.
	mayHaveMissedRemoval bool
}

// standbySnapshot is a standby's WAL at one moment.
type standbySnapshot struct {
	name      string
	log       []pgmodel.Record
	exemption exemption // under which an election may pass it over
}

// poll is an agent's last poll of a member.
type poll struct {
	isOpen    bool // it has no result yet
	wasPaused bool // the member was paused when it answered
	// keptPause says that its agent was in maintenance mode, and the store had lost its keys.
	keptPause bool
	at        time.Time
	answer    ha.PeerAnswer
	log       []pgmodel.Record // the member's WAL when it answered
}

// hasJustDeclined reports whether the member was paused, or its agent was shutting down, when it
// answered a moment ago. It may have been resumed since, or a new agent may run there.
func (p poll) hasJustDeclined(now time.Time) bool {
	return (p.wasPaused || p.answer.Leaving) && now.Sub(p.at) < rowSettleTime
}

// rowSettleTime is how long before the decision to lead a row must have been acknowledged to count.
// A peer's reply may be two seconds old when it is used, and says nothing about later rows.
const rowSettleTime = 3 * time.Second

// recordElection records what the other standbys have when an agent requests the leader key.
func (w *World) recordElection(a *agent) {
	e := election{at: w.clock.Now, maximumLag: a.machine.View().Settings.MaximumLagOnFailover}
	v := (*state.View)(a.machine.View())
	e.longestTTL, e.sawStoreChange = v.LongestTTL(a.now()), v.StoreChanged()
	e.mayHaveMissedRemoval = v.Changed.Blind && v.Changed.Failsafe[a.n.memberName] != "" &&
		a.now().Sub(v.Changed.Since) >= e.longestTTL
	if c, err := w.cluster(); err == nil {
		e.published, e.timeline = postgres.LSN(c.Status.Optime), postgres.Timeline(c.Status.Timeline)
		e.wasPaused, e.lacksConfig = v.Settings.Paused, c.Config == nil
	}
	e.ownTimeline = a.n.server.Position().Timeline
	e.lacksReleasedWAL = w.isReleasedWALOutOfReach() && !w.release.isHeldBy(a.n)
	// A named member has rewritten /sync, so it is elected again if its promotion was interrupted.
	isStillNamed := a.n.election.wasNamed && w.lastHolder == a.n && a.n.election.ownTimeline == e.ownTimeline &&
		!w.followsSource()
	a.n.election = election{}
	e.wasNamed = isStillNamed || w.whyForced(a.n) == exemptNamedCandidate
	for _, n := range w.nodes {
		_, isStandby := n.server.StandbySince()
		switch {
		case n.memberName == a.n.memberName || n.agent == nil || n.hasOtherDatabaseThan(a.n):
			continue
		case w.isAboutToStart(n, a):
			e.standbys = append(e.standbys, standbySnapshot{n.name, n.server.Log(), w.whyStartIsNotAwaited(n, a)})
			continue
		case !isStandby:
			continue
		}
		s := standbySnapshot{n.name, n.server.Log(), w.whyPassedOver(n, a)}
		if p := a.polls[n.memberName]; p.answer.Reachable && w.clock.Now.Sub(p.at) < rowSettleTime {
			s.log = p.log
		}
		e.standbys = append(e.standbys, s)
	}
	a.n.election = e
}

// isAboutToStart reports whether n has told a that its server is stopped, and nothing but its agent
// keeps that server down. An asynchronous election must not discard its commits. Of a last leader,
// only those count that it has published.
func (w *World) isAboutToStart(n *node, a *agent) bool {
	c, err := w.cluster()
	p, d := a.polls[n.memberName], duty{w, c, w.settings()}
	isStopped := p.answer.State == dcs.StateStopped && !p.answer.NoStore && !p.answer.WatchdogFailed
	if err != nil || !isStopped || c.Sync != nil || d.set.StandbyCluster || n.isPatroni || a.n.isPatroni {
		return false
	}
	isUnpublished := n == w.lastHolder && uint64(a.n.server.Position().LSN) >= c.Status.Optime
	return d.isCandidate(n) && !isUnpublished && !w.keysBar(&c, n) && !w.hasRunningNamesake(n) &&
		!w.areDisconnected(n, a.n) && n.election.at.Before(p.at)
}

// whyStartIsNotAwaited returns the exemption under which a may lead before the stopped server of n
// has started. No election waits for a clone, and an agent needs a moment to see that it has ended.
func (w *World) whyStartIsNotAwaited(n *node, a *agent) exemption {
	p := a.polls[n.memberName]
	if p.answer.NoData && p.at.Sub(n.cloneEndedAt) <= time.Second {
		return exemptJustCloned
	}
	if p.hasJustDeclined(w.clock.Now) || a.seesFormerTag(n) {
		return exemptMayNotLead
	}
	if p.keptPause && a.hasWaitedForLeader() {
		return exemptKeptPause
	}
	c, err := w.cluster()
	wasUpgraded := err == nil && w.upgrades.committed != "" && c.Initialize != nil
	if id := n.systemID(); wasUpgraded && id != "" && id != c.Initialize.SystemID {
		return exemptReplacedData
	}
	if err == nil && p.answer.GaveUp != "" && c.Status.Leader == n.memberName {
		return w.whyFormerLeaderIsNotAwaited(n, a, c.Status)
	}
	return ""
}

// whyFormerLeaderIsNotAwaited is for a leader that has stepped down. An election waits for it only
// if /status shows that the candidate is behind, and only during its first W (safety 3.2).
func (w *World) whyFormerLeaderIsNotAwaited(n *node, a *agent, status dcs.Status) exemption {
	v := (*state.View)(a.machine.View())
	hasJustReturned := a.now().Sub(v.Peers[n.memberName].Internal.Answering) <= time.Second
	switch {
	case w.storeLostAt.After(n.election.at) && uint64(a.n.server.Position().LSN) >= status.Optime:
		return exemptUnpublished
	case hasJustReturned && a.hasWaitedForLeader():
		return exemptLateFormerLeader
	}
	return ""
}

// hasWaitedForLeader reports whether the agent has seen no leader key for W.
func (a *agent) hasWaitedForLeader() bool {
	v := (*state.View)(a.machine.View())
	return !v.Vacancy.Since.IsZero() && a.now().Sub(v.Vacancy.Since) >= v.LongestTTL(a.now())
}

// whyPassedOver returns the exemption under which a may lead although n has more WAL.
func (w *World) whyPassedOver(n *node, a *agent) exemption {
	c, err := w.cluster()
	p, wasPolled := a.polls[n.memberName]
	switch {
	case err != nil:
		w.violate("the simulator cannot read its store: %v", err)
	case w.hasRunningNamesake(n):
		return exemptNamesake
	case wasPolled && (p.isOpen || !p.answer.Reachable):
		return exemptUnreachable
	case w.keysBar(&c, n) || a.seesFormerTag(n) || !n.mayLead() || p.answer.WatchdogFailed || p.answer.Unfit != "":
		return exemptMayNotLead
	case p.hasJustDeclined(w.clock.Now):
		return exemptMayNotLead
	case wasPolled && (p.answer.Position.LSN == 0 || p.answer.LowerBound):
		return exemptNoPosition
	case !hasMemberKey(&a.machine.View().Store.Cluster, n) && w.hadRecentFault(n, a.n):
		return exemptUnknownStandby
	}
	return ""
}

// keysBar reports whether the store shows that n may not lead, or did a moment ago.
func (w *World) keysBar(c *dcs.Cluster, n *node) bool {
	return !hasMemberKey(c, n) || slices.Contains(w.settings().PausedMembers, n.memberName) ||
		isTaggedNoFailover(c, n) || w.clock.Now.Sub(n.taggedUntil) < rowSettleTime ||
		len(c.Failsafe) > 0 && c.Failsafe[n.memberName] == "" ||
		c.Sync != nil && !syncKeyOf(c.Sync).Lists(n.memberName)
}

// seesFormerTag reports whether the agent still sees nofailover in the key of an earlier run of n,
// which a new agent has just replaced.
func (a *agent) seesFormerTag(n *node) bool {
	return isTaggedNoFailover(&a.machine.View().Store.Cluster, n) && n.w.clock.Now.Sub(n.lastFaultAt) < rowSettleTime
}

func isTaggedNoFailover(c *dcs.Cluster, n *node) bool {
	m := c.Member(n.memberName)
	return m != nil && m.Data.Tags["nofailover"] == true
}

func hasMemberKey(c *dcs.Cluster, n *node) bool {
	return slices.ContainsFunc(c.Members, func(m dcs.Member) bool { return m.Name == n.memberName })
}

// hadRecentFault reports whether something has just happened to either node, so that they may not
// know of each other.
func (w *World) hadRecentFault(a, b *node) bool {
	recent := func(t time.Time) bool { return w.clock.Now.Sub(t) <= 10*time.Second }
	faults := []time.Time{a.lastFaultAt, a.pausedUntil, a.deposedReplyUntil}
	faults = append(faults, b.lastFaultAt, b.pausedUntil, b.deposedReplyUntil)
	return w.isLossy || slices.ContainsFunc(faults, recent)
}

// checkMostRecentWAL checks that no other standby had an acknowledged row that the winner of an
// election lacks (C6).
func (w *World) checkMostRecentWAL(n *node) {
	for _, e := range n.election.standbys {
		i := slices.IndexFunc(e.log, func(r pgmodel.Record) bool {
			if r.Row <= 0 || w.rows[r.Row-1].ackedAt.IsZero() {
				return false
			}
			isSettled := n.election.at.Sub(w.rows[r.Row-1].ackedAt) > rowSettleTime
			return isSettled && !n.server.Has(r) && !n.server.LeftBehind(r) && !w.wasLostByLastLeader(n, r.Row)
		})
		if i < 0 || w.exempt(w.whyForced(n)) || w.exempt(e.exemption) {
			continue
		}
		r := w.rows[e.log[i].Row-1]
		isRivalRow := r.end.Timeline == n.election.ownTimeline && n.wasPromotedByHandTo(r.end.Timeline)
		if !w.exempt(r.exemption) && !(isRivalRow && w.exempt(exemptManualBranch)) {
			w.violate("%s was promoted and lacks row %d, acknowledged %.1f s ago, which %s had when it decided to lead",
				n.name, r.row, w.clock.Now.Sub(r.ackedAt).Seconds(), e.name)
		}
	}
	n.election.standbys = nil
}

// wasLostByLastLeader reports whether a row was judged as lost at the promotion of the last leader,
// whose timeline n has not received.
func (w *World) wasLostByLastLeader(n *node, row int) bool {
	return w.rows[row-1].end.Timeline < n.election.timeline &&
		!slices.ContainsFunc(w.commits, func(c commit) bool { return c.row == row })
}

// forgetLostRows runs when an operator replaces the cluster's data. A row that was judged as lost
// may have come back with a former primary. The new data do not owe it, unless kept lists it.
func (w *World) forgetLostRows(kept []commit) {
	isOwed := map[int]bool{}
	for _, c := range slices.Concat(w.commits, kept) {
		isOwed[c.row] = true
	}
	for i := range w.rows {
		if !isOwed[i+1] {
			w.rows[i].ackedAt = time.Time{}
		}
	}
}
