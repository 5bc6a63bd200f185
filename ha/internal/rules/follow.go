package rules

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// followRules say what a node does while another member leads.
var followRules = []Rule{
	{"follow.own-key", evenPaused, followOwnKey},
	{"follow.leader-unready", evenPaused, followLeaderUnready},
	{"follow.recover", unlessPaused, followRecover},
	{"follow.lineage", evenPaused, followLineage},
	{"follow.unrelated", evenPaused, reportsFailure(followUnrelated)},
	{"follow.unrecorded", unlessPaused, reportsFailure(followUnrecorded)},
	{"follow.stop-to-rewind", unlessPaused, reportsFailure(followStopToRewind)},
	{"follow.archive", unlessPaused, followArchive},
	{"follow.rewind", unlessPaused, followRewind},
	{"follow.wipe", unlessPaused, reportsFailure(followWipe)},
	{"follow.incomplete", unlessPaused, reportsFailure(followIncomplete)},
	{"follow.start", unlessPaused, followStart},
	{"follow.found-starting", unlessPaused, followFoundStarting},
	{"follow.not-ready", evenPaused, followNotReady},
	{"follow.starved", unlessPaused, followStarved},
	{"follow.upstream", evenPaused, followUpstream},
	{"follow.reconnect", unlessPaused, followReconnect},
	{"follow.archive-hangs", unlessPaused, reportsFailure(followArchiveHangs)},
	{"follow.stuck", unlessPaused, reportsFailure(followStuck)},
	{"follow.slots", unlessPaused, followSlots},
	{"follow.sync-names", unlessPaused, followSyncNames},
	{"follow.idle", evenPaused, followIdle},
}

// notStreamingGrace is how long a running standby may be without a stream before its WAL is
// compared with the leader's.
const notStreamingGrace = 3 * time.Second

// followOwnKey waits for the expiry of a leader key that has our name but is not ours: a name is no
// proof.
func followOwnKey(now time.Time, v *state.View) Verdict {
	l := v.OtherLeader()
	if l == nil || l.Name != v.Self.Name {
		return pass("the leader key has another name")
	}
	if l.Meta.Session == "" {
		return wait("the leader key names this node but has no session: it never expires; " +
			"delete the key /leader of this cluster")
	}
	// That session belongs to an earlier run of this agent, which ended before this run began, or
	// to another agent.
	end := v.Self.Started.Add(max(v.LongestTTL(now), publishedTTL(v, v.Self.Name)))
	if !v.Before(now, end) {
		return wait("the leader key names this node, but under a session that is not ours; " +
			"another agent of this name keeps it, or a backup of the store brought it back: waiting for it to expire")
	}
	return wait("the leader key names this node, but under a session that is not ours: " +
		"waiting for it to expire").until(end)
}

// unreadyLeaderGrace is how long a running standby waits for a leader to report that it is a
// primary. The leader's agent may have died after the promotion. What its server acknowledges until
// the guard stops it must still reach a standby.
const unreadyLeaderGrace = time.Second

// followLeaderUnready waits for a leader that is not a running primary yet, or publishes nothing.
// After a second, a running standby asks the leader's server directly.
func followLeaderUnready(now time.Time, v *state.View) Verdict {
	l, m := v.OtherLeader(), v.LeaderMember()
	switch {
	case v.IsStandbyLeader():
		return pass("we lead, and follow the remote primary")
	case l == nil:
		return wait("no leader is known")
	case m == nil && l.Meta.Session == "":
		return wait("the leader key names %q, which has no member key, and has no session: it never expires; "+
			"delete the key /leader of this cluster", l.Name)
	case m == nil:
		return wait("the leader %s has no member key", l.Name)
	case v.IsRunning() && !v.NeedsNewUpstream():
		return pass("the server runs, and streams from the right member")
	case state.IsRunningLeader(m) && m.Data.State == dcs.StateRunning && m.Data.Role != dcs.RolePromoted:
		return pass("the leader runs")
	case v.AcceptedLeader() != nil && v.Store.Problem != "":
		return pass("the leader continues by failsafe mode, and cannot update its member key")
	}
	asked := v.Rejoin.Since.Add(unreadyLeaderGrace)
	if v.IsStandby() && !v.Rejoin.Since.IsZero() && !v.Before(now, asked) {
		return pass("the leader does not report that it runs as primary: asking its server")
	}
	return wait("waiting for the leader %s to run as primary", l.Name)
}

// followRecover runs crash recovery in single-user mode, so that the server's WAL can be compared.
// It is tried once; a standby start does the same. Data that were rolled back start as a standby:
// the recovery would write WAL at positions that the leader has filled otherwise.
func followRecover(now time.Time, v *state.View) Verdict {
	c := v.Local.Obs.Control
	if v.IsRunning() || c == nil || v.Rejoin.Recovered || v.Internal.Data.Replaced != "" {
		return pass("no crash recovery is needed")
	}
	crashed := c.State == postgres.ControlInProduction || c.State == postgres.ControlShuttingDown ||
		c.State == postgres.ControlCrashRecovery
	if v.Local.Obs.Standby || !crashed {
		return pass("the server shut down cleanly, or was a standby")
	}
	return act("doing crash recovery in a single user mode",
		state.RunTask{Task: postgres.Task{Kind: postgres.TaskRecover}, Why: state.WhyRejoin})
}

// followLineage asks the leader for its timeline and history: before a server is started that may
// hold what the leader lacks, and when a running standby gets no stream.
func followLineage(now time.Time, v *state.View) Verdict {
	r := &v.Rejoin
	switch {
	case !needsLineageCheck(now, v):
		return pass("our WAL was compared with the leader's, or the server streams")
	case !r.At.IsZero() && v.Before(now, r.At.Add(lineageBackoff(v))):
		// A leader that starts or stops does not reply at once, so only a lasting failure counts.
		lasts := r.Tries == 0 || now.Sub(r.First) > lineageTimeout/2
		why := cmp.Or(r.Problem, v.LineageVerdict().Reason)
		return wait("our WAL could not be compared with the leader's: %s", why).asFailureIf(r.Problem != "" && lasts)
	case lineageCheckTimedOut(now, v):
		return pass("the comparison with the leader has been failing for a while: " + r.Problem)
	case v.LeaderUpstream() == nil:
		return pass("the leader publishes no address")
	}
	t := postgres.Task{Kind: postgres.TaskLineage, Upstream: v.LeaderUpstream()}
	if u := v.Upstream(); u == nil || u.NoStream || u.Name != t.Upstream.Name {
		t.Upstream.Slot = "" // the task would create it, and we do not stream from there
	}
	stalled := awaitsWAL(v) && !v.Local.NotStreaming.IsZero() && v.Local.Obs.SQL.Received != 0
	if u := v.Upstream(); stalled && !v.Local.Obs.SQL.Restores && u != nil && u.Name == t.Upstream.Name {
		p := v.Local.Obs.SQL.Position()
		t.End, t.Timeline = p.LSN, p.Timeline
	}
	return act(describeComparison(v), state.RunTask{Task: t, Why: state.WhyRejoin})
}

// followUnrelated changes nothing when the leader belongs to another cluster.
func followUnrelated(now time.Time, v *state.View) Verdict {
	if d := v.LineageVerdict(); d.Divergence == postgres.DivergenceUnrelated {
		return wait("the leader belongs to another cluster: %s", d.Reason)
	}
	return pass("the leader belongs to our cluster, or was not asked")
}

// hasDiverged reports whether our data directory has to be rewound or replaced.
func hasDiverged(v *state.View) (postgres.Verdict, bool) {
	d := v.LineageVerdict()
	return d, d.Divergence == postgres.DivergenceRewind || d.Divergence == postgres.DivergenceClone
}

// maxRewinds is how often a data directory is rewound against one leader, successfully or not. If
// it has still diverged after a rewind, repeating the rewind does not help.
const maxRewinds = 3

// nextRewindAttempt is when pg_rewind is retried after it has failed maxRewinds times without
// changing anything. What it lacked (a connection to the leader, a privilege, a line of
// pg_hba.conf) may be there by then. The backoff doubles with each failure, up to an hour.
func nextRewindAttempt(r *state.Rejoin) time.Time {
	return r.Failed.Add(min(time.Minute<<min(r.Rewinds-maxRewinds, 10), time.Hour))
}

// canRepair reports whether a diverged data directory may be rewound or replaced.
func canRepair(now time.Time, v *state.View, d postgres.Verdict) (rewind, clone bool) {
	if unrecordedPromotion(v) != 0 {
		return false, false
	}
	s, r := &v.Settings.Postgres, &v.Rejoin
	rewind = d.Divergence == postgres.DivergenceRewind && isRewindable(v) && r.Rewound < maxRewinds &&
		(r.Rewinds < maxRewinds || !v.Before(now, nextRewindAttempt(r)))
	clone = s.RemoveOnDiverged || (s.RemoveOnRewindFailure && (r.Rewinds > 0 || r.Rewound > 0))
	return rewind, clone
}

// isRewindable reports whether the settings and our data allow pg_rewind.
func isRewindable(v *state.View) bool {
	c := v.Local.Obs.Control
	return v.Settings.Postgres.UsePgRewind && c != nil && (c.Checksums || c.WALLogHints)
}

// reinitCommand is the command line that reinitializes this member.
func reinitCommand(v *state.View) string {
	return fmt.Sprintf("tanistctl reinit %s %s", v.Self.Scope, v.Self.Name)
}

// followUnrecorded keeps the data of a member of a standby cluster that were written after a
// promotion of which the store knows nothing. The store may be older than that promotion, and then
// nobody has demoted the cluster. The server runs without an upstream until an operator decides
// (safety 2.9).
func followUnrecorded(_ time.Time, v *state.View) Verdict {
	timeline := unrecordedPromotion(v)
	if timeline == 0 || !v.IsRunning() {
		return pass("the store knows how our data came about, or the server is down")
	}
	discard := reinitCommand(v)
	if v.IsStandbyLeader() {
		discard = "stop this agent, and empty its data directory"
	}
	return wait("this server has timeline %d of a promoted cluster, which neither its source nor the store knows: "+
		"the store may be restored from an older backup; to keep the rows: tanistctl promote-cluster %s; "+
		"to discard them: %s", timeline, v.Self.Scope, discard)
}

// followStopToRewind stops a running standby whose WAL diverged.
func followStopToRewind(now time.Time, v *state.View) Verdict {
	d, yes := hasDiverged(v)
	if !yes || !v.IsRunning() {
		return pass("nothing to stop")
	}
	if rewind, clone := canRepair(now, v, d); !rewind && !clone {
		if failed := rewindProblem(v); failed != "" || state.IsForked(v) {
			return wait("this standby diverged from the leader and cannot stream: %s%s; run: %s",
				d.Reason, failed, reinitCommand(v))
		}
		return wait("this standby diverged from the leader and cannot stream: %s; set use_pg_rewind, or run: %s",
			d.Reason, reinitCommand(v))
	}
	return act("diverged from the leader: "+d.Reason, fastStop(now, v, state.WhyRejoin))
}

// followArchive saves the unarchived WAL of a server that was stopped as a primary. The leader may
// not have these files, a rewind or a clone deletes them, and a standby does not archive. They
// are kept aside and archived in the background; if that is impossible, the member rejoins after
// five minutes at the latest. A server that was started without an upstream meanwhile is stopped
// for it.
func followArchive(now time.Time, v *state.View) Verdict {
	o := &v.Local.Obs
	_, diverged := hasDiverged(v)
	switch {
	case o.Unarchived == 0:
		return pass("nothing is left to archive, or the server archives it")
	case v.IsRunning() && !v.RejoinsWithoutRestart():
		return pass("the server is not about to get its first upstream")
	case v.TriedArchiving():
		return pass("archiving was already tried")
	case v.Rejoin.Lineage == nil:
		return pass("it is not known which part of our WAL the leader has")
	case !diverged && v.StandbysArchive():
		return pass("a standby archives it, too")
	case v.IsRunning():
		why := fmt.Sprintf("stopping the standby to archive %d remaining WAL files before it streams", o.Unarchived)
		return act(why, fastStop(now, v, state.WhyRejoin))
	}
	return act(fmt.Sprintf("saving %d remaining WAL files for the archive before this member rejoins", o.Unarchived),
		state.RunTask{
			Task: postgres.Task{Kind: postgres.TaskArchive, Lineage: v.Rejoin.Lineage, KeepAside: true},
			Why:  state.WhyRejoin,
		})
}

// followRewind rewinds, once the leader has made its checkpoint.
func followRewind(now time.Time, v *state.View) Verdict {
	d, yes := hasDiverged(v)
	if rewind, _ := canRepair(now, v, d); !yes || !rewind {
		return pass("nothing to rewind, or it cannot be rewound")
	}
	if m := v.LeaderMember(); m != nil && m.Data.CheckpointAfterPromote != nil && !*m.Data.CheckpointAfterPromote {
		return wait("waiting for the leader %s to checkpoint after its promotion", m.Name)
	}
	t := rewindTask(v)
	return act("running pg_rewind from "+t.Upstream.Name+": "+d.Reason, state.RunTask{Task: t, Why: state.WhyRejoin})
}

// followWipe empties a data directory that provably cannot follow the leader, where the
// configuration allows that; a new clone follows. The proofs: its WAL has diverged, the leader has
// removed the WAL that it needs next, or PostgreSQL refuses its timelines.
func followWipe(now time.Time, v *state.View) Verdict {
	d, yes := hasDiverged(v)
	gone := v.LeaderLacksNeededWAL() && d.Divergence == postgres.DivergenceNone && v.Settings.Postgres.RemoveOnDiverged
	stray := refusesTimelineHistory(v) && canCloneFromLeader(v)
	if !yes && (v.IsRunning() || !stray && !gone) {
		return pass("our WAL is a part of the leader's")
	}
	if _, clone := canRepair(now, v, d); !clone {
		return pass("the configuration does not allow removing the data directory: " + d.Reason)
	}
	if gone {
		return act("reinitializing: the leader no longer has the WAL that this standby needs",
			state.RunTask{Task: wipeTask(v, nil), Why: state.WhyRejoin})
	}
	why := d.Reason
	if !yes {
		why = v.Local.StartProblem
	}
	return act("reinitializing due to diverged timelines: "+why,
		state.RunTask{Task: wipeTask(v, v.Rejoin.Lineage), Why: state.WhyRejoin})
}

// refusesTimelineHistory reports whether PostgreSQL itself refuses to start on this WAL, although
// no divergence was detected. PostgreSQL follows the newest timeline that has a history file in
// pg_wal or in the archive, even an abandoned one. Such a server never starts again.
func refusesTimelineHistory(v *state.View) bool {
	problem := v.Local.StartProblem
	refused := strings.Contains(problem, "is not a child of this server's history") ||
		strings.Contains(problem, "does not contain minimum recovery point")
	return v.LeaderReady() && v.LineageVerdict().Divergence != postgres.DivergenceUnrelated &&
		v.Local.StartFailures >= 3 && refused
}

// followIncomplete keeps a copy down if it was never consistent and its WAL is not known to be part
// of the leader's. It may lack the end of its own WAL, which only a server with that WAL can send:
// without an upstream it would wait forever. (A base backup that was never started, and has no
// position in pg_control, has that WAL.) Without a leader the copy is started anyway, see
// vacant.down and task.old-leader.
func followIncomplete(now time.Time, v *state.View) Verdict {
	d := v.LineageVerdict()
	_, _, known := postgres.StandingOf(v.Local.Obs)
	switch {
	case v.IsRunning() || !v.Local.Obs.NeverConsistent || !known:
		return pass("the server runs, or was consistent once, or was never started")
	case d.Divergence == postgres.DivergenceNone:
		return pass("our WAL is part of the leader's")
	case d.Divergence == postgres.DivergenceUnknown:
		return wait("this copy was never consistent, and stays down until it is compared with the leader's WAL: %s",
			d.Reason)
	}
	return wait("this copy was never consistent, and has diverged from the leader: %s; run: %s",
		d.Reason, reinitCommand(v))
}

// followStart starts the server as a standby of its upstream.
func followStart(now time.Time, v *state.View) Verdict {
	if v.IsRunning() {
		return pass("the server runs")
	}
	if refusesTimelineHistory(v) && v.Local.StartFailed.After(v.Rejoin.Since) {
		return wait("PostgreSQL cannot start on this data directory while %s leads: %s%s; run: %s",
			v.Store.Cluster.Leader.Name, v.Local.StartProblem, rewindProblem(v), reinitCommand(v)).asFailure()
	}
	if d := Duty(v); d.Upstream == nil {
		return act("starting as a secondary without an upstream: "+d.Why+rewindProblem(v),
			standbyStart(v, state.WhyRejoin)).asFailureIf(v.Rejoin.Rewinds > 0)
	}
	return act("starting as a secondary", standbyStart(v, state.WhyRejoin))
}

// rewindProblem says why the last rewind failed, as a suffix for a reason.
func rewindProblem(v *state.View) string {
	if v.Rejoin.Rewinds == 0 {
		return ""
	}
	return "; pg_rewind failed: " + v.Rejoin.Problem
}

// isIncompleteCopyStarting reports whether a copy that was never consistent runs and accepts no
// connections, while no start of ours is in progress.
func isIncompleteCopyStarting(v *state.View) bool {
	o := &v.Local.Obs
	return v.IsRunning() && o.SQL == nil && o.Accepting == postgres.AcceptingStarting && o.NeverConsistent
}

// followFoundStarting restarts an incomplete copy as a standby of the leader, if the agent found it
// starting and it accepts no connections. Its upstream is unknown and cannot be changed in that
// state. A server that was consistent once is left alone.
func followFoundStarting(now time.Time, v *state.View) Verdict {
	end := v.Self.Started.Add(v.Settings.LoopWait)
	switch {
	case !isIncompleteCopyStarting(v):
		return pass("no incomplete copy is starting")
	case v.LineageVerdict().Divergence != postgres.DivergenceNone || !v.LeaderReady():
		return pass("this copy was not compared with the leader's WAL")
	case v.Before(now, end):
		return pass("the server may still begin to accept connections")
	case !v.Before(now, v.Local.Sent.Add(time.Second)):
		return act("checking whether this copy accepts connections now", state.Observe{})
	}
	return act("restarting the standby: its upstream is unknown, and it was never consistent",
		fastStop(now, v, state.WhyRejoin))
}

// observeBackoff is the interval between observations of a server that does not respond. It begins
// at half a second and grows. Recovery may take hours, or the agent may be locked out until an
// operator acts, and each attempt adds a line to the server's log.
func observeBackoff(v *state.View) time.Duration {
	interval := 5 * state.RetryInterval
	if !v.Local.Silent.IsZero() {
		interval = min(max(interval, v.Local.Sent.Sub(v.Local.Silent)/4), v.Settings.LoopWait)
	}
	return interval
}

// followNotReady waits for a standby that does not answer yet.
func followNotReady(now time.Time, v *state.View) Verdict {
	if v.Local.Obs.SQL != nil {
		return pass("the server answers")
	}
	return waitAndObserve(now, v, observeBackoff(v), whyNoSQL(v))
}

// followStarved restarts a standby whose replay PostgreSQL has paused, because settings of its
// primary are larger than its own. The restart applies the larger values. Standbys restart one at a
// time, ordered by name.
func followStarved(now time.Time, v *state.View) Verdict {
	why, since := v.SettingsTooSmall(), v.Local.Starved
	if why == "" {
		return pass("no insufficient setting has paused the replay")
	}
	settled, end := since.Add(restartSettleTime), since.Add(restartTurnTimeout(v))
	first := standbyRestartingFirst(v)
	switch {
	case v.Before(now, settled):
		return wait("the replay is paused: %s; do other standbys need a restart, too?", why).until(end)
	case !v.Before(now, end):
		first = ""
	case v.Store.Sent.Before(settled) || first != "" && !v.Before(now, v.Store.Sent.Add(time.Second)):
		return act("the replay is paused: "+why+"; do other standbys restart?", state.LoadCluster{}).until(end)
	}
	if first != "" {
		return wait("the replay is paused: %s; %s restarts first", why, first).until(end)
	}
	return restartForSettings(now, v, why)
}

// restartTurnTimeout is how long a standby that needs a restart lets others go first. They may be
// down, or their agents may be.
func restartTurnTimeout(v *state.View) time.Duration {
	return max(3*v.Settings.LoopWait, 10*time.Second)
}

// restartSettleTime is how long other standbys get to find out that they need a restart too. They
// replay the same record at the same time.
const restartSettleTime = time.Second

// standbyRestartingFirst names a standby that is restarting, or is to restart before us. It is
// empty if there is none.
func standbyRestartingFirst(v *state.View) string {
	for i := range v.Store.Cluster.Members {
		m := &v.Store.Cluster.Members[i]
		if m.Name == v.Self.Name || state.RunsAsPrimary(m) {
			continue
		}
		switch m.Data.State {
		case dcs.StateStopping, dcs.StateStopped, dcs.StateStarting, dcs.StateRestarting:
			return m.Name
		case dcs.StateRunning:
			if m.Data.TanistPaused && m.Data.TanistOutdated != "" && m.Name < v.Self.Name {
				return m.Name
			}
		}
	}
	return ""
}

// followUpstream points the standby at the leader, or at the member that replicatefrom names. If
// that member sends no WAL, the standby streams from the leader for a while.
func followUpstream(now time.Time, v *state.View) Verdict {
	u := v.Upstream()
	switch {
	case v.FollowsArchiveOnly() && (!v.IsStandby() || v.Local.UpstreamSet && v.Local.Upstream == nil &&
		!v.HasWrongUpstream() && !v.Local.Obs.Held && !needsHigherArchiveLimit(v)):
		return pass("the standby reads only the archive")
	case v.FollowsArchiveOnly(): // our former upstream may stream from us now
		return act("following only the archive", state.RunTask{Task: postgres.Task{Kind: postgres.TaskFollow}})
	case u == nil:
		return wait("the leader publishes no address to stream from")
	case !v.NeedsNewUpstream() && !needsHigherArchiveLimit(v):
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
		return "somebody has deleted standby.signal"
	}
	return "somebody has made this standby stream from " + v.Local.Elsewhere.From
}

// followReconnect replaces a silent replication connection when the leader reports that commits
// wait. The standby must have replayed all its WAL, or PostgreSQL would start no new receiver.
func followReconnect(now time.Time, v *state.View) Verdict {
	l, last := &v.Local, v.LastResult(postgres.TaskReconnect)
	switch {
	case l.Prompted.IsZero() || now.Sub(l.Prompted) > time.Second || l.Sent.Before(l.Prompted):
		return pass("the leader does not report a stalled stream")
	case !awaitsWAL(v) || l.Obs.SQL.Receiver == nil || !l.Obs.SQL.Receiver.Silent || l.Upstream == nil:
		return pass("the standby gets WAL, is busy with it, or has no stream")
	case last != nil && last.Fault == nil && last.Task.End == l.Obs.SQL.Received && now.Sub(last.At) < reconnectBackoff:
		return pass("reconnecting did not help")
	case last != nil && last.Fault != nil && now.Sub(last.At) < time.Second:
		return pass("reconnecting failed a moment ago: " + last.Fault.Text)
	}
	t := postgres.Task{Kind: postgres.TaskReconnect, Upstream: l.Upstream, End: l.Obs.SQL.Received}
	return act("commits wait, and the stream from "+l.Upstream.Name+" is silent: reconnecting", state.RunTask{Task: t})
}

// followArchiveHangs ends a restore_command that keeps the standby from streaming, if its upstream
// has the WAL that it lacks. PostgreSQL asks the archive first, and waits for it without a limit.
func followArchiveHangs(now time.Time, v *state.View) Verdict {
	u, last := v.Local.Upstream, v.LastResult(postgres.TaskSkipArchive)
	switch {
	case !v.IsStandby() || !restoreHangs(v) || observedBeforeTask(v):
		return pass("no restore_command hangs")
	case u == nil || u.NoStream:
		return pass("the archive is the only source of WAL")
	case last != nil && last.Fault != nil && v.Before(now, last.At.Add(v.Settings.LoopWait)):
		return pass("the archive could not be skipped: " + last.Fault.Text)
	}
	s, why := v.Local.Obs.SQL, "restore_command hangs: ending it, to stream from "+u.Name
	if last != nil && last.Fault != nil {
		why += "; the last attempt failed: " + last.Fault.Text
	}
	t := postgres.Task{Kind: postgres.TaskSkipArchive, Upstream: u, Timeline: s.Timeline, End: s.Position().LSN}
	return act(why, state.RunTask{Task: t})
}

// followStuck restarts a stalled standby whose WAL matches the leader's, twice at most. It may aim
// at a timeline that was abandoned, or hold WAL of one; after a restart the next comparison shows
// this. Restarts that do not help prove nothing. The standby is reinitialized only if the leader no
// longer has the WAL, and remove_data_directory_on_diverged_timelines allows it.
func followStuck(now time.Time, v *state.View) Verdict {
	switch {
	case v.IsStandby() && v.LeaderLacksNeededWAL() && !v.Settings.Postgres.RemoveOnDiverged:
		return waitAndObserve(now, v, time.Second,
			"the leader no longer has the WAL that this standby needs; run: "+reinitCommand(v))
	case v.IsStandby() && v.LeaderLacksNeededWAL() && v.Rejoin.Lineage != nil:
		// The wipe needs the leader's answer. Without one, the server would only start again.
		return act("the leader no longer has the WAL that this standby needs: stopping the server to reinitialize it",
			fastStop(now, v, state.WhyRejoin))
	case !isStalledForLong(now, v):
		return pass("the standby streams, has WAL to replay, or got some recently")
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
			"this standby does not stream, and two restarts did not help"+stallAdvice(v))
	case !awaitsWAL(v):
		return pass("the standby is not waiting for WAL right now")
	}
	return act("this standby does not stream although its WAL matches: restarting it",
		fastStop(now, v, state.WhyRejoin))
}

// followSlots restarts a standby that has no copy of a logical slot of the leader: PostgreSQL loads
// copies only at startup. It copies failover slots itself, unless the standby has the tag
// replicatefrom. If restarts do not help, they become less frequent.
func followSlots(now time.Time, v *state.View) Verdict {
	missing, next := v.CopyableSlots(), v.NewCopyAttempt(now)
	switch {
	case len(v.CopiesNeedingRestart()) == 0:
		return pass("no copy of a logical slot is missing")
	case hasOrder(v, state.OrderRestart):
		return pass("the server is about to be restarted")
	case !v.Local.NotStreaming.IsZero() || !v.LeaderReady():
		return pass("cannot copy logical slots yet: the standby does not stream")
	case v.Store.Problem != "":
		return pass("cannot copy logical slots now: without the store, no other standby can replace this one")
	case len(missing) == 0:
		return pass("cannot copy logical slots yet: their consumers need WAL that is not here")
	case next.Tries > 1 && v.Before(now, v.Configured.Copied.At.Add(slotCopyRestartBackoff<<min(next.Tries-2, 8))):
		return pass("a restart to copy logical slots did not help")
	}
	why := "restarting to copy the leader's logical slots: " + strings.Join(missing, ", ")
	if v.Settings.Sync.On() { // with an order, the leader does not count on this standby
		return beginRestart(now, v, state.Order{}, why)
	}
	return act(why, fastStop(now, v, state.WhySlots))
}

// slotCopyRestartBackoff is the time between the first two restarts for the same copies of slots.
// It doubles after that.
const slotCopyRestartBackoff = 10 * time.Minute

// followSyncNames clears synchronous_standby_names on a standby, where they have no effect. Without
// strict or quorum mode a promotion then needs no reload. When synchronous mode ends, the setting
// is the user's again.
func followSyncNames(_ time.Time, v *state.View) Verdict {
	switch on := v.Settings.Sync.On(); {
	case v.MayWrite() || v.OtherLeader() == nil:
		return pass("the server does not follow another member")
	case on && (!v.Sync.Managed || v.Sync.Value != ""):
		return act("a standby waits for nobody", state.SetSyncNames{Managed: true})
	case !on && v.Sync.Managed && v.Store.Cluster.Sync == nil:
		return act("synchronous mode has ended", state.SetSyncNames{})
	}
	return pass("synchronous_standby_names is as a standby needs it")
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
