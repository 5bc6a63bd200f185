package rules

import (
	"cmp"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/ha/synchronous"
	"github.com/tanist-ha/tanist/postgres"
)

// standbyRules start the standby, and keep it streaming.
var standbyRules = []Rule{
	{"follow.start", unlessPaused, followStart},
	{"follow.found-starting", unlessPaused, followFoundStarting},
	{"follow.unfinished-record", unlessPaused, followUnfinishedRecord},
	{"follow.unopened", unlessPaused, followUnopened},
	{"follow.not-ready", evenPaused, followNotReady},
	{"follow.starved", unlessPaused, followStarved},
	{"follow.upstream", evenPaused, followUpstream},
	{"follow.reconnect", unlessPaused, followReconnect},
	{"follow.replay-blocked", unlessPaused, followReplayBlocked},
	{"follow.archive-hangs", unlessPaused, reportsFailure(followArchiveHangs)},
	{"follow.archive-slow", unlessPaused, followArchiveSlow},
	{"follow.stuck", unlessPaused, reportsFailure(followStuck)},
	{"follow.slots", unlessPaused, followSlots},
	{"follow.sync-names", evenPaused, followSyncNames},
	{"follow.idle", evenPaused, followIdle},
}

// followStart starts the server as a standby of its upstream.
func followStart(now time.Time, v *state.View) Verdict {
	if v.IsRunning() {
		return pass("the server runs")
	}
	if refusesTimelineHistory(v) && v.Local.StartFailed.After(v.Rejoin.Since) {
		return wait("PostgreSQL cannot start on this data directory while %s is the leader: %s%s; run: %s",
			v.Store.Cluster.Leader.Name, recoveryProblem(v)+v.Local.StartProblem, rewindProblem(v), reinitCommand(v)).
			asFailure().advisingReinit()
	}
	if d := Duty(v); d.Upstream == nil {
		return act("starting as a secondary without an upstream: "+recoveryProblem(v)+d.Why+rewindProblem(v),
			standbyStart(v, state.WhyRejoin)).asFailureIf(v.Rejoin.Rewinds > 0 || recoveryProblem(v) != "")
	}
	return act("starting as a secondary", standbyStart(v, state.WhyRejoin))
}

// followFoundStarting restarts a server as a standby of the leader if the agent found it starting
// up, rejecting connections, and not yet consistent. Its upstream is unknown and cannot be changed
// in that state. A server that has reached consistency before is left alone.
func followFoundStarting(now time.Time, v *state.View) Verdict {
	end := v.Self.Started.Add(v.Settings.LoopWait)
	switch {
	case !isIncompleteCopyStarting(v):
		return pass("no standby that has yet to reach consistency is starting")
	case v.LineageVerdict().Divergence != postgres.DivergenceNone || !v.LeaderReady():
		return pass("our WAL was not compared with the leader's")
	case v.Before(now, end):
		return pass("the server may still begin to accept connections")
	case !v.Before(now, v.Local.Sent.Add(time.Second)):
		return act("checking whether this standby accepts connections now", state.Observe{})
	}
	return act("restarting the standby: its upstream is unknown, and it has never reached consistency",
		fastStop(now, v, state.WhyRejoin))
}

// unopenedFollowTimeout is how long an unopened standby may take to reach the leader's timeline
// after a reload. That includes the detection of a hanging restore_command.
const unopenedFollowTimeout = 30 * time.Second

// followUnopened gives the right upstream to a standby that accepts no connections until it
// receives more WAL, and gets it past a hanging restore_command. A reload keeps the sessions that a
// catalog lock does not block. The agent cannot tell whether such a standby streams, so it is
// restarted once if it has not reached the leader's timeline 30 s later.
func followUnopened(now time.Time, v *state.View) Verdict {
	f, u, l := v.Local.Obs.Unopened, v.Upstream(), v.Rejoin.Lineage
	follow, start := v.LastResult(postgres.TaskFollow), v.LastResult(postgres.TaskStart)
	wasReloaded := follow != nil && (start == nil || follow.At.After(start.At))
	switch {
	case f == nil || u == nil:
		return pass("the server accepts connections, or has the right upstream")
	case v.LineageVerdict().Divergence != postgres.DivergenceNone:
		return pass("our WAL was not compared with the leader's, or has diverged")
	case unopenedLacksUpstream(v) && needsStopToFollow(v):
	case unopenedLacksUpstream(v):
		return act("following "+u.Name+": the standby accepts no connections until it receives more WAL",
			followTask(v, u))
	case v.Ailment(postgres.RestoreHangs) != nil:
		return followArchiveHangs(now, v)
	case !wasReloaded || !f.AwaitsWAL || l == nil || f.Timeline >= l.Timeline ||
		v.Before(now, follow.At.Add(unopenedFollowTimeout)):
		return pass("the standby has the right upstream")
	}
	return act("restarting the standby to follow "+u.Name+": it rejects connections until it receives more WAL",
		fastStop(now, v, state.WhyRejoin))
}

// needsStopToFollow reports whether a reload is not enough for an unopened standby. Opening
// pg_hba.conf needs a login, and follow.archive saves the WAL of a former primary while it is down.
func needsStopToFollow(v *state.View) bool {
	l := &v.Local
	return l.Obs.Held || l.Obs.Unarchived > 0 && l.Upstream == nil && !v.TriedArchiving() && !v.StandbysArchive()
}

// switchGrace is how long the replay may take to enter a timeline whose WAL has arrived. It leaves
// time for the leader's pulse.switch-wal, which is cheaper than a restart.
const switchGrace = 5 * time.Second

// followUnfinishedRecord restarts a standby that waits for the rest of a lost primary's last WAL
// record, and so cannot replay the leader's timeline. It first leaves 5 s for the leader to switch
// its WAL segment. If the record crosses the end of a segment, the restart comes before the change
// of the upstream: the standby would skip WAL, and yet acknowledge it (safety 3.15).
func followUnfinishedRecord(now time.Time, v *state.View) Verdict {
	l, since := v.Rejoin.Lineage, v.Local.Internal.AtSwitch
	own, _, isKnown := postgres.StandingOf(v.Local.Obs)
	switch {
	case !isKnown || v.IsReplayPausedByHand() || v.Rejoin.Restarts >= 2:
		return pass("the standby has no position, its replay was paused manually, or two restarts did not help")
	case l != nil && l.RestartAt != 0 && own.Position.LSN <= l.RestartAt:
	case since.IsZero() || !awaitsWAL(v) && v.Local.Obs.Unopened == nil:
		return pass("no unfinished record holds up the replay")
	case v.Local.Sent.Sub(since) < switchGrace:
		return waitAndObserve(now, v, heldReplayCheck, "waiting for the replay to enter the new timeline")
	}
	return act("restarting the standby: an unfinished WAL record keeps it from replaying the new timeline",
		fastStop(now, v, state.WhyRejoin))
}

// followNotReady waits for a standby that does not accept connections yet.
func followNotReady(now time.Time, v *state.View) Verdict {
	if v.Local.Obs.SQL != nil {
		return pass("the server accepts connections")
	}
	return waitAndObserve(now, v, observeBackoff(v), whyNoSQL(v))
}

// followStarved restarts a standby on which PostgreSQL has paused WAL replay because a parameter,
// such as max_connections, is lower than on the primary. The restart applies the higher values.
// Standbys restart one at a time, ordered by name.
func followStarved(now time.Time, v *state.View) Verdict {
	why, since := v.SettingsTooSmall(), v.Local.Starved
	if why == "" {
		return pass("WAL replay is not paused by insufficient parameter settings")
	}
	if d := awaitRestartTurn(now, v, since, restartTurnTimeout(v), "the replay is paused: "+why); d.matched {
		return d
	}
	return restartForSettings(now, v, why)
}

// followUpstream points the standby at the leader, or at the member that replicatefrom names. If
// that member sends no WAL, the standby streams from the leader for a while.
func followUpstream(now time.Time, v *state.View) Verdict {
	u := v.Upstream()
	switch {
	case v.FollowsArchiveOnly() && (!v.IsStandby() || v.Local.UpstreamSet && v.Local.Upstream == nil &&
		!v.HasWrongUpstream() && !v.Local.Obs.Held && !needsNewArchiveLimit(now, v)):
		return pass("the standby reads only the archive")
	case v.FollowsArchiveOnly(): // our former upstream may stream from us now
		return act("following only the archive", state.RunTask{Task: postgres.Task{Kind: postgres.TaskFollow}})
	case u == nil:
		return wait("the leader publishes no address to stream from")
	case !v.NeedsNewUpstream() && !needsNewArchiveLimit(now, v):
		return pass("the standby streams from the right member")
	case v.LineageVerdict().Divergence != postgres.DivergenceNone:
		return wait("not following %s until our WAL is compared with the leader's: %s",
			u.Name, v.LineageVerdict().Reason)
	case v.IsPrimary():
		return wait("a primary is being demoted")
	case v.HasWrongUpstream():
		return act("following "+u.Name+" again: "+wrongUpstreamCause(v), followTask(v, u))
	case v.Rejoin.Bypass.Active:
		return act("following "+u.Name+" for a while, as "+v.Settings.Tags.ReplicateFrom+" sends no WAL",
			followTask(v, u))
	}
	return act("following "+u.Name, followTask(v, u))
}

// wrongUpstreamCause says which manual change gave the standby a wrong upstream.
func wrongUpstreamCause(v *state.View) string {
	if v.LacksStandbySignal() {
		return "standby.signal was deleted"
	}
	return "this standby was manually pointed at " + v.Local.Elsewhere.From
}

// followReconnect replaces a replication connection that has gone silent, when the leader reports
// that commits are waiting. The standby must have replayed all its WAL, or PostgreSQL would not
// start a new WAL receiver.
func followReconnect(now time.Time, v *state.View) Verdict {
	l, last := &v.Local, v.LastResult(postgres.TaskReconnect)
	switch {
	case l.Prompted.IsZero() || now.Sub(l.Prompted) > time.Second || l.Sent.Before(l.Prompted):
		return pass("the leader does not report a stalled stream")
	case !awaitsWAL(v) || l.Obs.SQL.Receiver == nil || !l.Obs.SQL.Receiver.Silent || l.Upstream == nil:
		return pass("the standby is receiving or replaying WAL, or has no replication connection")
	case last != nil && last.Fault == nil && last.Task.End == l.Obs.SQL.Received && now.Sub(last.At) < reconnectBackoff:
		return pass("reconnecting did not help")
	case last != nil && last.Fault != nil && now.Sub(last.At) < time.Second:
		return pass("reconnecting failed a moment ago: " + last.Fault.Text)
	}
	t := postgres.Task{Kind: postgres.TaskReconnect, Upstream: l.Upstream, End: l.Obs.SQL.Received}
	return act("commits are waiting, and the "+
		"stream from "+l.Upstream.Name+" is silent: reconnecting", state.RunTask{Task: t})
}

// followReplayBlocked terminates the queries that block WAL replay, if commits on the primary are
// blocked and this standby could acknowledge them. PostgreSQL connects to a new upstream, or
// connects again, only when it has replayed all its WAL. In all other cases
// max_standby_streaming_delay decides.
func followReplayBlocked(now time.Time, v *state.View) Verdict {
	leader, last := v.LeaderMember(), v.LastResult(postgres.TaskUnblockReplay)
	switch s := &v.Store; {
	case !v.IsStandby() || !v.Local.Obs.SQL.ReplayBlocked || streamsFromUpstream(v):
		return pass("no query keeps this standby from streaming")
	case leader == nil || !couldBeSynchronous(v, leader):
		return pass("this standby would not become synchronous")
	case last != nil && v.Before(now, last.At.Add(time.Second)):
		return pass("the queries were terminated a moment ago")
	case s.Problem != "" || !reportsBlockedCommits(leader) && !s.Stale && !s.Drifted:
		return pass("the leader is not known to have blocked commits")
	case !v.Before(now, s.At.Add(time.Second)):
		return act("a query blocks WAL replay; checking whether commits are waiting for this standby",
			state.LoadCluster{})
	case !reportsBlockedCommits(leader):
		return pass("the leader reports no blocked commits")
	case !v.Before(now, v.Local.Sent.Add(time.Second)):
		return act("commits are blocked; checking whether a query still blocks WAL replay", state.Observe{})
	}
	return act("commits on "+leader.Name+" are blocked, and a query keeps this standby from streaming: terminating it",
		state.RunTask{Task: postgres.Task{Kind: postgres.TaskUnblockReplay}})
}

// followArchiveHangs terminates a hanging restore_command that keeps the standby from streaming, if
// the upstream has the missing WAL. PostgreSQL tries the archive first, and waits for it
// indefinitely.
func followArchiveHangs(now time.Time, v *state.View) Verdict {
	u, last := v.Local.Upstream, v.LastResult(postgres.TaskSkipArchive)
	switch {
	case !v.RunsAsStandby() || v.Ailment(postgres.RestoreHangs) == nil || observedBeforeTask(v):
		return pass("no restore_command hangs")
	case u == nil || u.NoStream:
		return pass("the archive is the only source of WAL")
	case last != nil && last.Fault != nil && v.Before(now, last.At.Add(v.Settings.LoopWait)):
		return pass("the archive could not be skipped: " + last.Fault.Text)
	}
	why := "restore_command hangs: terminating it, to stream from " + u.Name
	if last != nil && last.Fault != nil {
		why += "; the last attempt failed: " + last.Fault.Text
	}
	return act(why, skipArchiveTask(v))
}

const (
	// slowArchiveGrace is how long a standby may take to stream from a new upstream by itself.
	slowArchiveGrace = 250 * time.Millisecond
	// newUpstreamFor is how long an upstream counts as new.
	newUpstreamFor = 5 * time.Second
)

// followArchiveSlow terminates restore_command until the standby streams from a new leader, in
// strict synchronous mode, if that leader has the missing WAL. PostgreSQL first asks the archive
// for several files, and the leader acknowledges no commit meanwhile.
func followArchiveSlow(now time.Time, v *state.View) Verdict {
	leader, follow, skip := v.LeaderMember(), v.LastResult(postgres.TaskFollow), v.LastResult(postgres.TaskSkipArchive)
	switch {
	case !v.IsStandby() || !v.Local.Obs.SQL.Restores || streamsFromUpstream(v) || !knowsRevision1(v):
		return pass("no restore_command keeps this standby from streaming")
	case !v.Settings.Sync.Strict || leader == nil || !couldBeSynchronous(v, leader) ||
		leader.Data.Role != dcs.RolePrimary:
		return pass("commits do not wait for this standby")
	case follow == nil || skip != nil && skip.At.After(follow.At) || !v.Before(now, follow.At.Add(newUpstreamFor)):
		return pass("the upstream is not new")
	case v.Before(now, follow.At.Add(slowArchiveGrace)):
		return pass("the standby may be about to stream")
	case v.Local.Sent.Before(follow.At.Add(slowArchiveGrace)):
		return act("checking whether the standby streams from "+leader.Name, state.Observe{})
	}
	return act("commits wait for a standby: skipping the archive, to stream from "+leader.Name, skipArchiveTask(v))
}

// skipArchiveTask lets a running standby get past restore_command to its upstream.
func skipArchiveTask(v *state.View) state.RunTask {
	s := cmp.Or(v.Local.Obs.SQL, v.Local.Obs.Unopened)
	return state.RunTask{Task: postgres.Task{
		Kind: postgres.TaskSkipArchive, Upstream: v.Local.Upstream, Timeline: s.Timeline, End: s.Position().LSN,
	}}
}

// followStuck restarts a stalled standby at most twice, although no divergence from the leader was
// found. The standby may be targeting an abandoned timeline, or have WAL from one, which only the
// comparison after a restart reveals. Failed restarts alone are no reason to discard data: the
// standby is reinitialized only if the leader no longer has the next WAL segment, and
// remove_data_directory_on_diverged_timelines allows it.
func followStuck(now time.Time, v *state.View) Verdict {
	switch skip := v.LastResult(postgres.TaskSkipArchive); {
	case v.Ailment(postgres.RestoreHangs) != nil && skip != nil && skip.Fault.Is(state.FaultWALGone):
		return waitAndObserve(now, v, time.Second, "restore_command hangs, and the upstream no longer has the WAL "+
			"that this standby needs; repair the archive, or run: "+reinitCommand(v)).advisingReinit()
	case v.IsStandby() && v.LeaderLacksNeededWAL() && !v.Settings.Postgres.RemoveOnDiverged:
		return waitAndObserve(now, v, time.Second,
			"the leader no longer has the WAL that this standby needs; run: "+reinitCommand(v)).advisingReinit()
	case v.IsStandby() && v.LeaderLacksNeededWAL() && v.Rejoin.Lineage != nil:
		// The wipe needs the leader's answer. Without one, the server would only start again.
		return act("the leader no longer has the WAL that this standby needs: stopping the server to reinitialize it",
			fastStop(now, v, state.WhyRejoin))
	case !isStalledForLong(now, v):
		return pass("the standby is streaming, has WAL to replay, or received WAL recently")
	case v.Settings.Tags.NoStream || v.FollowsArchiveOnly():
		return pass("the standby reads only the archive, because of its tag nostream or the standby cluster's settings")
	case v.IsReplayPausedByHand():
		return pass("replay was paused manually: the standby follows again when replay resumes")
	case v.Rejoin.Lineage == nil || !v.Before(now, v.Rejoin.At.Add(2*v.Settings.LoopWait)),
		v.LineageVerdict().Divergence != postgres.DivergenceNone:
		return pass("the leader has not confirmed that our WAL matches")
	case v.Local.Obs.SQL.Restores && onLeadersTimeline(v):
		return waitAndObserve(now, v, time.Second,
			"this standby does not stream, and waits for the archive"+stallAdvice(v))
	case v.Rejoin.Restarts >= 2:
		return waitAndObserve(now, v, time.Second,
			"this standby does not stream, and two restarts did not help"+stallAdvice(v)).advisingReinit()
	case !awaitsWAL(v):
		return pass("the standby is not waiting for WAL right now")
	}
	return act("this standby does not stream although its WAL matches: restarting it",
		fastStop(now, v, state.WhyRejoin))
}

// followSlots restarts a standby that is missing one of the leader's logical slots: PostgreSQL
// loads copied slots only at startup. Failover slots need no restart, because PostgreSQL
// synchronizes them itself, unless the consumer is idle or the standby has the tag replicatefrom.
// Standbys restart one at a time, ordered by name. If restarts do not help, they become less
// frequent.
func followSlots(now time.Time, v *state.View) Verdict {
	if why := state.WhyNoSlotRestart(now, v); why != "" {
		return pass(why)
	}
	missing, timeout := strings.Join(v.CopyableSlots(), ", "), restartTurnTimeout(v)
	if awaitsStandIn(v) {
		timeout = max(timeout, standInTimeout)
	}
	d := awaitRestartTurn(now, v, v.Internal.SlotRestart, timeout,
		"copying the logical slots "+missing+" needs a restart")
	if d.matched && state.SlotRestartAhead(v) != "" {
		return d.until(time.Time{}) // the limit counts from the stop of that standby
	} else if d.matched {
		return d
	}
	why := "restarting to copy the leader's logical slots: " + missing
	if v.Settings.Sync.On() { // with an order, the leader does not count on this standby
		return beginRestart(now, v, state.Order{}, why)
	}
	return act(why, fastStop(now, v, state.WhySlots))
}

// followSyncNames prepares synchronous_standby_names of a standby for a promotion: a placeholder in
// strict and quorum mode (safety 15.6), and otherwise empty. When synchronous mode is turned off,
// the user's own value applies again. In maintenance mode it only clears the placeholder.
func followSyncNames(_ time.Time, v *state.View) Verdict {
	on := v.Settings.Sync.On()
	needsList := on && (v.Settings.Sync.Strict || v.Settings.Sync.Mode == synchronous.Quorum)
	hasPlaceholder := v.Sync.Value == state.StandbyPlaceholder || !v.Sync.Managed && v.ShowsPlaceholder()
	switch {
	case v.MayWrite() || v.OtherLeader() == nil:
		return pass("the server does not follow another member")
	case v.IsPaused() && !hasPlaceholder:
	case !v.IsPaused() && needsList && !v.Settings.StandbyCluster:
		if v.Sync.Value != state.StandbyPlaceholder {
			return act("preparing synchronous_standby_names on a standby",
				state.SetSyncNames{Managed: true, Value: state.StandbyPlaceholder})
		}
	case v.Sync.Value == state.StandbyPlaceholder || on && (!v.Sync.Managed || v.Sync.Value != ""):
		return act("clearing synchronous_standby_names on a standby", state.SetSyncNames{Managed: true})
	case !on && v.Sync.Managed && v.Store.Cluster.Sync == nil:
		return act("synchronous mode has ended", state.SetSyncNames{})
	}
	return pass("synchronous_standby_names is correct for a standby")
}

// followIdle is the normal state of a standby.
func followIdle(now time.Time, v *state.View) Verdict {
	idle, leader := "no action. I am ("+v.Self.Name+"), ", v.Store.Cluster.Leader.Name
	switch {
	case v.IsStandbyLeader():
		idle += "the standby leader with the lock"
	case v.Settings.StandbyCluster:
		idle += "a secondary, and following a standby leader (" + leader + ")"
	default:
		idle += "a secondary, and following a leader (" + leader + ")"
	}
	if !v.Local.NotStreaming.IsZero() && !v.Settings.Tags.NoStream && !v.FollowsArchiveOnly() {
		return waitAndObserve(now, v, time.Second, idle)
	}
	return Verdict{matched: true, Text: idle}
}
