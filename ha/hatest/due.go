package hatest

import (
	"slices"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/ha/synchronous"
	"github.com/tanist-ha/tanist/postgres"
)

// Whether a commit is due is read from hosts, links, servers and the store. An agent's view is
// never asked: a rule that is wrong about the world would excuse itself.

// whyNoCommitIsDue returns the exemption under which the cluster may go without commits now. It is
// empty if a commit is due.
func (w *World) whyNoCommitIsDue() exemption {
	c, err := w.cluster()
	s := w.settings()
	switch {
	case err != nil:
		w.violate("the simulator cannot read its store: %v", err)
		return ""
	case s.Paused:
		return exemptMaintenance
	case w.hasFaultyNamesake():
		return exemptSharedName
	}
	d := duty{w, c, s}
	if l := d.incumbent(); l != nil {
		return d.whyIncumbentCannot(l)
	}
	if why := d.whyLeaderIsBusy(); why != "" {
		return why
	}
	why := exemptNoCandidate
	for _, n := range w.nodes {
		if d.isCandidate(n) {
			if why = d.whyCandidateCannot(n); why == "" {
				break
			}
		}
	}
	return why
}

// duty is the world at one moment, for the question whether a commit is due.
type duty struct {
	*World
	keys dcs.Cluster
	set  ha.Settings
}

// incumbent is the node whose server runs as the primary under a living agent, or nil. Nobody
// replaces it for lack of standbys.
func (d duty) incumbent() *node {
	for _, n := range d.nodes {
		if o := n.server.Observe(); n.agent != nil && o.Accepting == postgres.AcceptingYes && !o.Standby && !o.Closed {
			return n
		}
	}
	return nil
}

func (d duty) whyIncumbentCannot(l *node) exemption {
	switch {
	case l.server.Faults.RefusesSessions:
		return d.whyNoSuccessor(l)
	case d.managesStandbys(l):
		return d.whyNoStandby(l)
	case l.server.Observe().Held || !d.hasItsStandbys(l):
		return exemptFixedStandbys
	}
	return ""
}

// managesStandbys reports whether the agent of a leader can change its synchronous standbys.
func (w *World) managesStandbys(l *node) bool { return w.reachesStore(l) && !l.refusesAgent }

// hasItsStandbys reports whether enough of the standbys that l waits for are there.
func (d duty) hasItsStandbys(l *node) bool {
	names, err := postgres.ParseSyncNames(l.server.WaitsFor())
	isLost := func(name string) bool { return !d.canStream(d.node(name), l) }
	return err == nil && len(slices.DeleteFunc(names.Names, isLost)) >= names.Num
}

// whyNoSuccessor judges a primary that refuses new sessions.
func (d duty) whyNoSuccessor(l *node) exemption {
	key := synchronous.KeyOf(d.keys.Sync)
	canTakeOver := func(n *node) bool {
		return d.isCandidate(n) && n.server.StreamsFrom(l.server) && d.whyNoStandby(n) == "" &&
			(key.Leader == "" || key.Lists(n.memberName))
	}
	switch {
	case !d.managesStandbys(l) || !slices.ContainsFunc(d.nodes, canTakeOver):
		return exemptNoSuccessor
	case l.agent.hasStoppedForSessions:
		return exemptHandedOverBefore
	}
	return ""
}

// whyLeaderIsBusy finds the work on the last leader's server that the others have to wait for.
func (d duty) whyLeaderIsBusy() exemption {
	l := d.lastHolder
	if l == nil || l.agent == nil || l.server.PID() == 0 {
		return ""
	}
	s, f := l.server, l.server.Faults
	holdsKey := d.keys.Leader != nil && d.keys.Leader.Name == l.memberName || d.set.Failsafe && !d.reachesStore(l)
	isPromoted := holdsKey && s.Observe().PromotionAsked
	isAwaited := holdsKey || d.keys.Sync == nil // an asynchronous election waits for the last leader's position
	switch {
	case f.HungArchive && (isAwaited && s.Starting() || isPromoted && !l.wasProvenBySync()):
		return exemptOnlyArchive
	case d.clock.Now.Before(l.slowWorkUntil()) && (isAwaited && s.Starting() || holdsKey && s.Stopping() || isPromoted):
		return exemptSlowWork
	}
	return ""
}

// wasProvenBySync reports whether /sync showed that n has every commit, when its present agent
// acquired the leader key.
func (n *node) wasProvenBySync() bool {
	c := n.agent.clusterAtAcquire
	if c == nil || n.election.sawStoreChange {
		return false
	}
	key := synchronous.KeyOf(c.Sync)
	return key.Voters.Has(n.memberName) && (key.Quorum == 0 || !n.election.wasNamed)
}

// isSound reports whether n has an agent, and a server that starts and answers without delay.
func (d duty) isSound(n *node) bool {
	f := n.server.Faults
	isPaused := slices.Contains(d.set.PausedMembers, n.memberName)
	waitsForArchive := f.HungArchive && n.server.Starting()
	return n.agent != nil && !n.agent.isExiting && !isPaused && !n.refusesAgent &&
		!f.DiskFull && !f.RefusesSessions && !waitsForArchive && !d.clock.Now.Before(n.slowWorkUntil())
}

// isCandidate reports whether n is sound, reaches the store, has data and may lead.
func (d duty) isCandidate(n *node) bool {
	o := n.server.Observe()
	hasData := o.DataDir == postgres.DataDirReady && !o.NeverConsistent && n != d.replacedDisk
	return d.isSound(n) && d.reachesStore(n) && hasData && !n.isBarred()
}

// isBarred reports whether tags, or the lack of a required watchdog, keep n from leading.
func (n *node) isBarred() bool {
	return n.withLocalSettings(ha.Settings{}).Tags.NoFailover || n.watchdog.isRequiredAndUnfit()
}

func (d duty) whyCandidateCannot(n *node) exemption {
	missedLastLeader := d.isOrHidesBehind(n, func(o *node) bool {
		return o.agent != nil && o.agent.readLeaderAt.Before(d.lastAcquireAt)
	})
	refusal, _ := d.whyNotElected(n)
	isNewStore := d.storeLostAt.After(d.lastAcquireAt) || n.missedLeadersOfNewStore()
	switch {
	case n.server.RefusesTimeline():
		return exemptTimelineRefused
	case isNewStore && slices.ContainsFunc(d.nodes, d.isMissing):
		return exemptStoreChanged
	case refusal != "":
		return refusal
	case d.keys.Sync == nil && missedLastLeader && slices.ContainsFunc(d.nodes, d.startsSlowly):
		return exemptMayHaveLed
	}
	return d.whyNoStandby(n)
}

// missedLeadersOfNewStore reports whether the agent of n knew the store before it lost its keys,
// and has read nothing since that a backup cannot have brought back: no new timeline, and no leader
// key but one that was there at the first read, and did not last for twice W.
func (n *node) missedLeadersOfNewStore() bool {
	a, lost := n.agent, n.w.storeLostAt
	mayBeRestored := n.w.lastAcquireAt.Before(a.readNewStoreAt) &&
		a.readLeaderAt.Before(a.readNewStoreAt.Add(2*n.w.longestTTL+n.w.longestLoopWait))
	return !a.firstReadAt.IsZero() && a.firstReadAt.Before(lost) && a.readTimelineAt.Before(lost) &&
		(a.readLeaderAt.Before(lost) || mayBeRestored)
}

// startsSlowly reports whether the agent of n answers that its server starts, and will do so for
// long. Without an upstream, an incomplete copy never finishes its start.
func (d duty) startsSlowly(n *node) bool {
	s := n.server
	return n.agent != nil && s.PID() != 0 && s.Starting() &&
		(s.Faults.HungArchive || s.Observe().NeverConsistent || d.clock.Now.Before(n.slowWorkUntil()))
}

// isMissing reports whether a member cannot register in the store.
func (d duty) isMissing(n *node) bool { return !n.isRemoved && !d.reachesStore(n) }

// reportsPosition reports whether the agent of n tells another node where its WAL ends.
func (d duty) reportsPosition(n, asker *node) bool {
	return n != d.replacedDisk && n.mayReportPosition(asker)
}

// mayReportPosition includes replaced data, which their agent does not always know to be replaced.
func (n *node) mayReportPosition(asker *node) bool {
	_, runs := n.server.StandbySince()
	return runs && n.agent != nil && !n.refusesAgent && asker.Reaches(n.name)
}

// canLookUp reports whether the store has the address of o, or has ever shown it to the agent of n.
func (d duty) canLookUp(n, o *node) bool {
	return d.reachesStore(o) || d.keys.Member(o.memberName) != nil || d.keys.Failsafe[o.memberName] != "" ||
		n.agent.shownMembers[o.memberName]
}

// isProven reports whether /sync and the votes that n can get let it lead.
func (d duty) isProven(n *node) bool {
	key := synchronous.KeyOf(d.bindingSyncKey())
	switch mark := n.server.Observe().Replaced; {
	case key.Leader == "":
		return true
	case mark != nil && mark.Until == (postgres.Position{}):
		return false // a new copy that has met no leader, and has not been the primary (safety 19.3)
	case key.Leader == n.memberName:
		return true
	}
	votes := 0
	for _, o := range d.nodes {
		if o != n && key.Lists(o.memberName) && d.canLookUp(n, o) && d.reportsPosition(o, n) && !isAhead(o, n) {
			votes++
		}
	}
	return key.Lists(n.memberName) && votes >= key.Quorum
}

// bindingSyncKey is /sync. But a leader that has written it, and whose promotion has failed, owes
// the others the earlier one.
func (d duty) bindingSyncKey() *dcs.Sync {
	if l := d.lastHolder; l != nil && l.agent != nil && l.agent.clusterAtAcquire != nil && d.reachesStore(l) &&
		l.server.Faults.DiskFull {
		return l.agent.clusterAtAcquire.Sync
	}
	return d.keys.Sync
}

func isAhead(x, y *node) bool {
	a, b := x.server.Position(), y.server.Position()
	return a.Timeline > b.Timeline || a.Timeline == b.Timeline && a.LSN > b.LSN
}

// lags reports whether n lacks more of the last leader's WAL than maximum_lag_on_failover, or its
// timeline where check_timeline asks for that.
func (d duty) lags(n *node) bool {
	own := n.server.Position().Timeline
	isLeft := func(l dcs.HistoryLine) bool { return postgres.Timeline(l.Timeline) >= own } // maybe while closed
	if d.set.CheckTimeline && (own < d.leaderEnd.Timeline || slices.ContainsFunc(d.keys.History, isLeft)) {
		return true
	}
	end := max(d.leaderEnd.LSN, postgres.LSN(d.keys.Status.Optime))
	return int64(end)-int64(d.sharedWithLeader(n)) > d.set.MaximumLagOnFailover
}

// sharedWithLeader is how far the WAL of n is that of the last primary, at least.
func (d duty) sharedWithLeader(n *node) postgres.LSN {
	log := n.server.Log()
	i := min(len(log), len(d.leaderLog)) - 1
	if i < 0 || log[i] == d.leaderLog[i] {
		return n.server.Position().LSN
	}
	for ; i >= 0; i-- {
		if log[i] == d.leaderLog[i] && log[i].Row > 0 {
			return d.rows[log[i].Row-1].end.LSN
		}
	}
	return 0
}

// whyNoStandby judges a primary, or one to be, that needs a standby for its commits.
func (d duty) whyNoStandby(l *node) exemption {
	o := l.server.Observe()
	hasCrashed := !o.Standby && l.server.PID() == 0 || o.Held
	if !d.set.Sync.On() || !d.set.Sync.Strict && !hasCrashed {
		return ""
	}
	if slices.ContainsFunc(d.nodes, func(n *node) bool { return d.canBeChosen(n, l) }) {
		return ""
	}
	return exemptNoStandby
}
