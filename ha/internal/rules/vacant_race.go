package rules

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/report"
	"github.com/tanist-ha/tanist/ha/internal/state"
)

// raceRules choose among the eligible members: the one with the most WAL wins.
var raceRules = []Rule{
	{"vacant.replaying", unlessPaused, vacantReplaying},
	{"vacant.poll", unlessPaused, vacantPoll},
	{"vacant.primary-alive", unlessPaused, vacantPrimaryAlive},
	{"vacant.own-position", unlessPaused, vacantOwnPosition},
	{"vacant.receiving", unlessPaused, vacantReceiving},
	{"vacant.behind", unlessPaused, vacantBehind},
	{"vacant.asynchronous", unlessPaused, vacantAsynchronous},
	{"vacant.priority", unlessPaused, vacantPriority},
	{"vacant.listed-first", unlessPaused, vacantListedFirst},
	{"vacant.timeline", unlessPaused, vacantTimeline},
	{"vacant.lagging", unlessPaused, vacantLagging},
	{"vacant.undecided", unlessPaused, vacantUndecided},
	{"vacant.acquire", unlessPaused, vacantAcquire},
}

// vacantReplaying waits for up to W while the server replays its local WAL and the end of that WAL
// is unknown. After that, the node uses the position that it has reached. That lower bound can only
// make this node lose the election, and a promotion replays the rest.
func vacantReplaying(now time.Time, v *state.View) Verdict {
	end := v.Local.LowerBound.Add(v.LongestTTL(now))
	switch {
	case v.Local.LowerBound.IsZero():
		return pass("our WAL position is exact")
	case !v.Before(now, end):
		return pass("our position is a lower bound, but we have waited long enough")
	}
	const why = "the server is replaying its local WAL, and its final WAL position is not known yet"
	return waitAndObserve(now, v, state.RetryInterval, why).until(end)
}

// vacantPoll asks every member for its WAL position, measured after the leader key disappeared.
func vacantPoll(now time.Time, v *state.View) Verdict {
	r := assessRace(now, v, v.Vacancy.Since)
	switch {
	case len(r.polls) > 0:
		return act("there is no leader: asking the members for their WAL positions", r.polls...)
	case r.pending != "":
		return wait("waiting for the answer of %s", r.pending)
	}
	return pass("all members have responded or timed out")
}

// vacantPrimaryAlive keeps a node out of the election while any member reports that it accepts
// writes. If the DCS has lost /failsafe, the node also waits while any member has accepted a leader
// in failsafe mode, because this node may not know that leader. The same applies on Kubernetes: the
// leader may be the old pod of this member, which sends no failsafe request to its own name.
func vacantPrimaryAlive(now time.Time, v *state.View) Verdict {
	r := assessRace(now, v, v.Vacancy.Since)
	mayNotBeAsked := len(v.Store.Cluster.Failsafe) == 0 || v.StoreChanged() || v.Store.Cluster.Pod != ""
	if r.writable == "" && r.promised != "" && mayNotBeAsked {
		return r.waitFor("%s has accepted a leader in failsafe mode, and that leader may still be writable", r.promised)
	}
	if r.writable == "" {
		return pass("no member reports that it accepts writes")
	}
	return r.waitFor("%s is still alive and writable", r.writable)
}

// vacantOwnPosition reads our own WAL position again after the other members have responded.
// Otherwise, standbys that still receive WAL could each conclude that another one is ahead.
func vacantOwnPosition(now time.Time, v *state.View) Verdict {
	r := assessRace(now, v, v.Vacancy.Since)
	if !v.Local.Sent.Before(r.lastPollAt) && v.Local.Sent.After(v.Vacancy.Since) {
		return pass("our own WAL position is as recent as those of the other members")
	}
	return act("reading our own WAL position again, now that the other members have responded", state.Observe{})
}

// vacantReceiving waits while WAL still arrives: the old primary is alive. It ends when no more WAL
// arrives, or after primary_race_backoff (W if the last leader has a guard, or is not known).
func vacantReceiving(now time.Time, v *state.View) Verdict {
	if v.Vacancy.Moved.IsZero() {
		return pass("no more WAL arrives")
	}
	if last := v.Vacancy.Last; v.Settings.StandbyCluster && last != nil &&
		(last.Data.Role == dcs.RoleStandbyLeader || last.Data.Role == dcs.RoleReplica) {
		return pass("the WAL comes from the source of the standby cluster")
	}
	end := v.Vacancy.Since.Add(v.Settings.PrimaryRaceBackoff)
	if lastLeaderMayBeGuarded(&v.Vacancy) {
		end = v.Vacancy.Since.Add(v.LongestTTL(now))
	}
	if !v.Before(now, end) || !v.Before(now, v.Vacancy.Moved.Add(5*state.RetryInterval)) {
		return pass("no more WAL arrives, or we have waited long enough")
	}
	return waitAndObserve(now, v, state.RetryInterval, "WAL still arrives: the old primary may be alive").until(end)
}

// lastLeaderMayBeGuarded reports whether the last leader has published that it has a guard. If the
// last leader is unknown, it may have one.
func lastLeaderMayBeGuarded(l *state.Vacancy) bool {
	if l.Last == nil {
		return l.LastName == ""
	}
	return l.Last.Data.Tanist != "" && !l.Last.Data.TanistUnfenced
}

// vacantBehind keeps a node out of the election while an eligible member has more WAL, or a newer
// timeline. If an operator requested a failover to this node, the member that is ahead gets only W
// to take over: the request may predate the loss of the leader, and that member may be waiting for
// this node, or lag too far itself. In the switchover of a standby cluster, the candidate need not
// have the most WAL. The wait is also limited if the member that is ahead is cut off from the DCS,
// or if /sync proves that it has no additional acknowledged commits (safety 3.2).
func vacantBehind(now time.Time, v *state.View) Verdict {
	if switchesStandbyLeader(v) && isRequestedCandidate(now, v) {
		return pass("the last standby leader has stepped down in favor of this node")
	}
	r := assessRace(now, v, v.Vacancy.Since)
	end := v.Vacancy.Since.Add(v.LongestTTL(now) + maxReplyAge)
	if r.ahead == "" || isFailoverCandidate(now, v) && !v.Before(now, end) {
		return pass("no eligible member is ahead, or it has not taken over and an operator named this node as the " +
			"candidate")
	}
	d := r.waitFor("Wal position of %s is ahead of my wal position: it has %s, this node %s%s",
		r.ahead, r.aheadPosition, r.self, whyAheadMemberWaits(v, &r)).yieldingTo(r.ahead)
	if isFailoverCandidate(now, v) {
		return d.until(earliest(end, r.aheadEnd))
	}
	return d.until(r.aheadEnd)
}

// whyAheadMemberWaits ends the sentence of vacant.behind if the member that is ahead will not take
// over by itself. It names a command only if that member's own message does not name a better one.
func whyAheadMemberWaits(v *state.View, r *race) string {
	c, limit := &v.Store.Cluster, v.Settings.MaximumLagOnFailover
	switch awaited := v.Peers[r.ahead].Answer.Awaits; {
	case !r.aheadEnd.IsZero():
	case c.Member(r.ahead) == nil:
		return ", but it is not registered in the DCS" +
			failoverHint(v, "if "+r.ahead+" cannot reach the DCS again", "its additional commits")
	case lagOf(c, r.aheadPosition) > limit && lagBehindLastLeader(v) <= limit:
		return ", but its timeline is missing too many commits of the last leader" +
			failoverHint(v, "to keep those commits", "the commits on the timeline of "+r.ahead)
	case awaited == v.Self.Name && !v.Local.LowerBound.IsZero():
		// Neither may give way: our WAL may go on beyond theirs, or be damaged (safety 15.1).
		return ", and it is waiting until this server has found the end of its WAL (hint: if the replay does not " +
			"advance, tanistctl failover --candidate " + r.ahead + " promotes that member, and the commits that " +
			"only this node has are lost)"
	case awaited != "" && c.Member(awaited) == nil:
		return ", and it is waiting for " + awaited
	}
	return ""
}

// vacantAsynchronous excludes a node from the election if it may be missing commits that the leader
// acknowledged in synchronous mode. That includes a node in /sync whose data directory was
// replaced, unless a rollback has chosen it and it has all WAL from before the restore. Such a node
// is promoted only if an operator names it as the candidate. A node that has received all WAL of a
// leader that handed over is missing nothing: it is promoted if the intended successor has not
// taken over within handover_timeout, or has released the leader key without a promotion.
func vacantAsynchronous(now time.Time, v *state.View) Verdict {
	key := v.SyncKey()
	if key.Leader == "" && !state.IsForked(v) {
		return pass("replication was asynchronous")
	}
	if v.Internal.Data.Withheld && !hasAllFormerData(v) {
		return wait("this node is not eligible for promotion: %s, and may be missing acknowledged commits; if no "+
			"member has them, tanistctl failover --candidate %s promotes it anyway, and those commits are lost",
			v.Internal.Data.Replaced, v.Self.Name)
	}
	self, _ := state.LocalPosition(&v.Local)
	may, why := key.Race(v.Self.Name, electionVotes(now, v, self))
	if may {
		return pass(why)
	}
	if last, headStart := leaderWhoseWALIsHere(now, v); last != "" {
		if end := v.Vacancy.Since.Add(headStart); v.Before(now, end) {
			return wait("this node has all WAL of %s, but a synchronous standby goes first", last).until(end)
		}
		return pass("this node has all WAL of the last leader, whose successor has not taken over")
	}
	r := assessRace(now, v, v.Vacancy.Since)
	if name := pendingVoter(v, key); name != "" {
		return r.waitFor("this node is not eligible for promotion yet: %s; %s has no exact WAL position yet", why, name)
	}
	return r.waitFor("this node is not eligible for promotion: %s; if %s cannot come back, tanistctl failover "+
		"--candidate %s promotes it anyway, and the commits that it is missing are lost",
		why, key.Voters.With(key.Leader).Without(v.Self.Name), v.Self.Name)
}

// leaderWhoseWALIsHere names the last leader that has accepted writes, if it has handed over and
// this node has received all of its WAL. headStart is how long that leader and the synchronous
// standbys go first. After a failed attempt, it ends before the member that failed tries again.
func leaderWhoseWALIsHere(now time.Time, v *state.View) (name string, headStart time.Duration) {
	switch last := v.Store.Cluster.Status.Leader; {
	case v.Vacancy.Internal.HandedOver && !v.Vacancy.Unseen && hasReportedWAL(v):
		return v.Vacancy.LastName, v.Settings.HandoverTimeout
	case !hasWALOfRenewedProof(v):
		return "", 0
	case v.Store.Cluster.Member(last) != nil: // after a failed switchover, it starts again
		return last, min(v.Settings.HandoverTimeout, v.LongestTTL(now)/2)
	default:
		return last, successorHeadStart
	}
}

// vacantPriority lets a better candidate with the same amount of WAL go first. The first criterion
// is health: for example, a member that is missing the locale of a database comes last. The second
// is being in the last leader's site, and the third is a higher failover_priority. This does not
// apply if an operator named this node as the candidate. The better candidate gets twice W to take
// over, or 5 s at most if it is cut off from the DCS.
func vacantPriority(now time.Time, v *state.View) Verdict {
	r := assessRace(now, v, v.Vacancy.Since)
	switch {
	case r.tied == "" || v.IsPrimary():
		return pass("no member with as much WAL has a higher priority")
	case isRequestedCandidate(now, v), lagBehindLastLeader(v) > v.Settings.MaximumLagOnFailover:
		return pass("an operator named this node as the candidate, or both lag too far")
	case v.WhyLessFitThan(r.tied) != "":
		return r.waitFor("%s has as much WAL, and this node %s", r.tied, v.WhyLessFitThan(r.tied)).
			until(r.tiedEnd).yieldingTo(r.tied)
	}
	if site := v.Store.Cluster.Status.CurrentSite; site != "" && r.tiedSite == site && v.Settings.Site != site {
		return r.waitFor("%s has as much WAL and is in the last leader's site, %s", r.tied, site).
			until(r.tiedEnd).yieldingTo(r.tied)
	}
	line := report.PriorityLine(r.tied, r.tiedPriority, v.Settings.Tags.FailoverPriority)
	return r.waitFor("%s", line).until(r.tiedEnd).yieldingTo(r.tied)
}

// vacantListedFirst lets a member of /failsafe with as much WAL go before a node that is not
// listed. The unlisted node joined while there was no leader, so it does not have the logical
// slots. The wait ends W after the member has reported its position. The last leader's site, a
// higher failover_priority and an operator's choice take precedence.
func vacantListedFirst(now time.Time, v *state.View) Verdict {
	all := v.Store.Cluster.Failsafe
	if !isUnlisted(all, v.Self.Name) || v.IsPrimary() || isRequestedCandidate(now, v) {
		return pass("this node is listed in /failsafe, that key does not exist, or an operator named this node as " +
			"the candidate")
	}
	self, _ := state.LocalPosition(&v.Local)
	for _, name := range slices.Sorted(maps.Keys(all)) {
		p, m := v.Peers[name], failsafePeer(v, name, all[name])
		equal := p.Answer.Reachable && comparePositions(p.Answer.Position, self) == 0
		if !equal || whyMemberBarred(now, v, &m, &p.Answer) != "" || v.ComparePreference(&m) < 0 {
			continue
		}
		if end := p.Steady.Add(v.LongestTTL(now)); v.Before(now, end) {
			return wait("this node is not in /failsafe: %s is listed there, has as much WAL, and goes first",
				name).until(end).yieldingTo(name)
		}
	}
	return pass("no member of /failsafe with as much WAL is about to take over")
}

// vacantTimeline excludes a node from the election if its timeline is older than the cluster's.
// This always applies to a former primary that is still running, and to standbys if check_timeline
// is set.
func vacantTimeline(now time.Time, v *state.View) Verdict {
	newest := state.LastTimeline(lastLeadersHistory(&v.Store.Cluster))
	self, _ := state.LocalPosition(&v.Local)
	if v.Settings.StandbyCluster || self.Timeline >= newest || self.Timeline == 0 {
		return pass("no newer timeline is known")
	}
	const why = "our timeline %d is older than the cluster's, %d%s"
	switch {
	case v.IsPrimary():
		return wait(why, self.Timeline, newest, "")
	case v.Settings.CheckTimeline:
		return wait(why, self.Timeline, newest, " (hint: if no member on that timeline can come back, "+
			"tanistctl edit-config "+v.Self.Scope+" -s check_timeline=false lets this node take over, and the commits "+
			"on that timeline are lost)")
	}
	return pass("our timeline is older than the cluster's, but check_timeline is off")
}

// vacantLagging excludes from the election a standby that is further behind the leader's last known
// position than maximum_lag_on_failover, unless an operator named it in a failover. A switchover
// must not lose data, so its candidate is no exception, unless it can stream the missing WAL from a
// remote primary.
func vacantLagging(now time.Time, v *state.View) Verdict {
	mayLag := switchesStandbyLeader(v) && isRequestedCandidate(now, v)
	if mayLag || lagBehindLastLeader(v) <= v.Settings.MaximumLagOnFailover {
		return pass("we are not too far behind the leader's last known position")
	}
	return wait("this node is %d bytes behind the last leader, more than maximum_lag_on_failover%s",
		lagBehindLastLeader(v), failoverHint(v, "if no member with that WAL can come back", "the commits in it"))
}

// vacantUndecided waits for an eligible member that may be ahead, but whose server is still
// starting or replaying its local WAL. The wait ends after W, or after primary_start_timeout if
// that member may be the last leader and this node may be missing WAL. A node that is not in
// /failsafe waits without a time limit for the position of each listed member. In synchronous mode,
// /sync decides instead.
func vacantUndecided(now time.Time, v *state.View) Verdict {
	if v.LeadsFirstAfterRestore() {
		return pass("the other members wait for this node, which has the restored data")
	}
	if v.SyncKey().Leader != "" {
		return pass("/sync proves that no commit is missing")
	}
	r := assessRace(now, v, v.Vacancy.Since)
	if name := failsafeMemberWithoutPosition(v); name != "" {
		return r.waitFor("this node is not in /failsafe, and %s has not reported its WAL position (if its server "+
			"cannot start: tanistctl failover --candidate %s promotes this node, and may lose commits)",
			name, v.Self.Name).yieldingTo(name)
	}
	if r.undecided == "" {
		return pass("no member that is eligible for promotion is about to report its position")
	}
	what := "has no exact WAL position yet"
	if a := v.Peers[r.undecided].Answer; a.Position.LSN == 0 {
		what = fmt.Sprintf("has no WAL position yet (%s)", a.State)
	}
	return r.waitFor("%s %s, and may be ahead: waiting for it", r.undecided, what).
		until(r.undecidedEnd).yieldingTo(r.undecided)
}

// vacantAcquire asks for the leader key.
func vacantAcquire(_ time.Time, v *state.View) Verdict {
	return requestKey("no member is ahead: asking for the leader key", acquireRequest(v))
}
