package hatest

import (
	"slices"
	"time"

	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/ha/internal/report"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// A cluster that recovers when all faults have ended may still stand still under one that lasts. So
// each history has a hold: the faults that are present stay, a few more come, and then nothing
// changes until the cluster has acknowledged a commit, or has said that it cannot.

// hold is the state of that.
type hold struct {
	isOn        bool     // the profile injects no faults
	keepsFaults bool     // no fault ends
	openFaults  int      // faults that have begun, and have not ended
	overdueEnds []func() // of the faults that are kept

	since     time.Time // when the last fault came
	due       exemption // why no commit is due; empty if one is
	dueSince  time.Time // when due last changed from or to empty
	completed int

	outageActs int // see actInOutage
}

// endFaultAfter ends a fault after d, or after the hold if one is on then.
func (w *World) endFaultAfter(d time.Duration, end func()) {
	h := &w.hold
	h.openFaults++
	w.clock.After(d, func() {
		if h.openFaults--; h.keepsFaults {
			h.overdueEnds = append(h.overdueEnds, end)
			return
		}
		end()
	})
}

// scheduleHold plans the next hold of a history.
func (w *World) scheduleHold() {
	switch {
	case w.opts.Profile == lasting:
		w.clock.After(w.randDuration(10*time.Second, 20*time.Second), w.beginHold)
	case w.hold.completed == 0:
		w.clock.After(w.randDuration(w.opts.Faults/8, w.opts.Faults*7/8), w.beginHold)
	}
}

// beginHold keeps the faults that are present. Half of the time it lets them end first: a cluster
// with many faults owes nothing.
func (w *World) beginHold() {
	h := &w.hold
	switch {
	case !w.faultsActive:
		return
	case w.failsafe.expectedPrimary != nil, // no other fault may fall into a clean outage
		w.delaysHold():
		w.clock.After(time.Second, w.beginHold)
		return
	}
	h.isOn = true
	if !w.drawsAny() || w.opts.Profile != lasting && w.rng.IntN(2) == 0 {
		w.keepFaults(w.rng.IntN(2), w.rng.IntN(2))
		return
	}
	w.awaitCalm(w.clock.Now.Add(time.Minute))
}

// awaitCalm waits until the present faults have ended, or until end.
func (w *World) awaitCalm(end time.Time) {
	if w.clock.Now.Before(end) && (w.hold.openFaults > 0 || w.writableNode() == nil) {
		w.clock.After(5*time.Second, func() { w.awaitCalm(end) })
		return
	}
	w.keepFaults(1+w.rng.IntN(2), w.rng.IntN(3))
}

// keepFaults adds some conditions, and then lets some incidents happen under them.
func (w *World) keepFaults(conditionCount, incidentCount int) {
	w.logf("faults are held")
	w.hold.keepsFaults = true
	for range conditionCount {
		w.drawFault(conditions)
	}
	w.addIncidents(incidentCount)
}

// addIncidents plays incidents at once, or after the cluster has had time to react.
func (w *World) addIncidents(count int) {
	if count == 0 {
		w.beginJudging()
		return
	}
	w.clock.After(time.Duration(w.rng.IntN(4))*w.randDuration(0, w.longestTTL), func() {
		w.drawIncident()
		w.addIncidents(count - 1)
	})
}

// drawIncident plays a shared incident, or one that needs an embedded store.
func (w *World) drawIncident() {
	if w.isEmbedded && w.rng.IntN(2) == 0 {
		w.drawFault(embeddedIncidents)
		return
	}
	w.drawFault(incidents)
}

// beginJudging stops new faults, and the failures that are counted in attempts.
func (w *World) beginJudging() {
	w.faultsActive = false
	for _, n := range w.nodes {
		f := &n.server.Faults
		f.Starts, f.Stops, f.Promotes, f.PrePromotes, f.Rewinds, n.guardStartFailures = 0, 0, 0, 0, 0, 0
	}
	w.hold.since, w.hold.dueSince = w.clock.Now, w.clock.Now
	w.judgeHold()
}

// reportTime is how long the cluster may take to say that it takes no writes. The leader key
// expires, or a standby without the store gives up its dead stream, and the finding comes a ttl
// later.
func (w *World) reportTime() time.Duration {
	return max(w.longestTTL, time.Minute) + w.longestTTL + 2*w.longestLoopWait + 10*time.Second
}

// recoveryTime is how long a commit that is due may take. Beyond the expiry of the key, it has room
// for two waits of W in the election, and for a stop or a catch-up that runs into its limit.
func (w *World) recoveryTime() time.Duration {
	return 4*w.longestTTL + 3*w.settings().LoopWait + time.Minute
}

// maxVerdictTime ends a hold in which a commit is due and not due in turns, which restarts both
// other clocks. The history would never end.
const maxVerdictTime = 20 * time.Minute

// judgeHold runs once a second, until the hold has its verdict.
func (w *World) judgeHold() {
	h, now := &w.hold, w.clock.Now
	h.since = laterOf(h.since, w.lastChangeAt())
	due := w.whyNoCommitIsDue()
	if (due == "") != (h.due == "") {
		h.dueSince = now
	}
	h.due = due
	silence := now.Sub(laterOf(laterOf(h.since, h.dueSince), w.lastServedAt))
	switch x := w.needInOutage(due); {
	case w.followsSource():
		w.endHold()
	case w.lastServedAt.Sub(h.since) > w.longestTTL:
		w.judgeStandbys()
	case x != nil && now.Sub(h.since) <= maxVerdictTime:
		if silence > w.recoveryTime() { // no wait with a deadline is left
			w.callOperator(x)
		}
		w.clock.After(time.Second, w.judgeHold)
	case due != "" && silence > w.longestTTL && w.isNoWritesReported(due):
		w.exempt(due)
		w.endHold()
	case due != "" && silence > w.reportTime():
		w.violate("no commit is acknowledged (%s), and no agent reports that: %s", due, w.describeNodes())
		w.endHold()
	case due == "" && silence > w.recoveryTime():
		w.violate("a commit is due, and none was acknowledged for %.0f s while the faults last: %s",
			silence.Seconds(), w.describeNodes())
		w.endHold()
	case now.Sub(h.since) > maxVerdictTime:
		w.violate("the cluster neither acknowledges commits nor comes to rest: %s", w.describeNodes())
		w.endHold()
	default:
		w.clock.After(time.Second, w.judgeHold)
	}
}

// needInOutage is the need for a person while the faults are held, if that is why no commit is due.
func (w *World) needInOutage(due exemption) *need {
	c, err := w.cluster()
	if err != nil || due == "" || due == exemptStoreChanged {
		return nil
	}
	return duty{w, c, w.settings()}.needOfElection()
}

// lastChangeAt is when a fault last began or ended. Freezes and lost messages are not kept, so the
// judge waits for their end.
func (w *World) lastChangeAt() (last time.Time) {
	for _, n := range w.nodes {
		ends := []time.Time{last, n.lastFaultAt, n.pausedUntil, n.frozenUntil, n.slowUntil, n.deposedReplyUntil}
		ends = append(ends, n.throttledUntil)
		last = laterOf(slices.MaxFunc(ends, time.Time.Compare), laterOf(n.diskHangsUntil, n.slowReadsUntil))
	}
	if w.isLossy || w.storeRefuses || w.storeReadOnly || last.After(w.clock.Now) {
		return w.clock.Now
	}
	return last
}

// isNoWritesReported reports whether some agent says that the cluster takes no writes, if one has
// to.
func (w *World) isNoWritesReported(why exemption) bool {
	reports := func(n *node) bool { return n.expectsWrites() && n.agent.reportsNoWrites() }
	switch l := w.lastHolder; {
	case why == exemptMaintenance || slices.ContainsFunc(w.nodes, reports):
		return true
	case l != nil && l.isPatroni && l.agent != nil:
		return w.exempt(exemptUnreportedByPatroni)
	}
	isExpected := w.isEstablished && slices.ContainsFunc(w.nodes, (*node).expectsWrites)
	return !isExpected && w.exempt(exemptUnreportedUnknown)
}

// expectsWrites reports whether n runs a tanist agent that can know that the cluster should take
// writes, and does not. If no store tells it, it may know no cluster, or miss the end of a pause or
// its promotion. Without the store it takes a stream for a sign of a primary.
func (n *node) expectsWrites() bool {
	if n.agent == nil || n.isPatroni {
		return false
	}
	c, err := n.w.cluster()
	switch hasStore := n.w.reachesStore(n); {
	case hasStore && err == nil && c.Config != nil && c.Initialize != nil && c.Initialize.SystemID != "":
		return true
	case !hasStore && slices.ContainsFunc(n.w.nodes, func(up *node) bool { return n.server.StreamsFrom(up.server) }):
		return false
	}
	v, o := (*state.View)(n.agent.machine.View()), n.server.Observe()
	knowsCluster := v.SystemID() != "" || o.DataDir == postgres.DataDirReady && !o.Closed
	return knowsCluster && !v.Settings.Paused && !v.Settings.StandbyCluster
}

// reportsNoWrites reports whether the agent has the finding no-writes or commits-blocked. One that
// cannot log in sees neither commits nor sessions, and can only say that it is locked out.
func (a *agent) reportsNoWrites() bool {
	return report.CommitsBlocked((*state.View)(a.machine.View())) != "" ||
		slices.ContainsFunc(a.findings(), func(f finding.Finding) bool {
			return f.Kind == finding.NoWrites || f.Kind == finding.LockedOut && a.n.server.Writable()
		})
}

// judgeStandbys follows the verdict that the cluster acknowledges commits: they must also get the
// copies that they can.
func (w *World) judgeStandbys() {
	w.hold.since = laterOf(w.hold.since, w.lastChangeAt())
	switch lack, excused := w.missingCopy(); {
	case w.needOfArchive() != nil:
		if w.clock.Now.Sub(w.hold.since) > w.recoveryTime() {
			w.callOperator(w.needOfArchive())
		}
		w.clock.After(time.Second, w.judgeStandbys)
	case lack == "":
		for _, e := range excused {
			w.exempt(e)
		}
		w.continueHold()
	case w.clock.Now.Sub(w.hold.since) > w.longestTTL+w.recoveryTime():
		w.violate("%s while the faults last: %s", lack, w.describeNodes())
		w.endHold()
	default:
		w.clock.After(time.Second, w.judgeStandbys)
	}
}

// continueHold follows a verdict that the cluster works. In the profile lasting it mostly has to
// survive another incident under the same faults.
func (w *World) continueHold() {
	if w.opts.Profile != lasting || w.rng.IntN(4) == 0 || w.clock.Now.After(epoch.Add(w.opts.Faults)) {
		w.endHold()
		return
	}
	w.drawFault(incidents)
	w.beginJudging()
}

// endHold lets the faults end, one after the other, and the profile go on.
func (w *World) endHold() {
	w.logf("faults are no longer held")
	overdue := w.hold.overdueEnds
	w.hold = hold{openFaults: w.hold.openFaults, completed: w.hold.completed + 1}
	for _, end := range overdue {
		w.endFaultAfter(w.randDuration(0, 5*time.Second), end)
	}
	w.faultsActive = true
	clear(w.operator.attempts)
	w.scheduleHold()
}
