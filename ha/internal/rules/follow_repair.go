package rules

import (
	"cmp"
	"fmt"
	"time"

	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// repairRules compare our WAL with the leader's, and repair a data directory that cannot follow the
// leader.
var repairRules = []Rule{
	{"follow.recover", unlessPaused, followRecover},
	{"follow.lineage", evenPaused, followLineage},
	{"follow.unrelated", evenPaused, reportsFailure(followUnrelated)},
	{"follow.unrecorded", unlessPaused, reportsFailure(followUnrecorded)},
	{"follow.stop-to-rewind", unlessPaused, reportsFailure(followStopToRewind)},
	{"follow.archive", unlessPaused, followArchive},
	{"follow.rewind", unlessPaused, followRewind},
	{"follow.wipe", unlessPaused, reportsFailure(followWipe)},
	{"follow.incomplete", unlessPaused, reportsFailure(followIncomplete)},
}

// followRecover runs crash recovery in single-user mode, so that the server's WAL can be compared
// with the leader's. It is tried once, or until a missing volume is back; starting as a standby
// performs the same recovery. A data directory that was rolled back starts as a standby instead:
// crash recovery would write WAL at positions where the leader has different records. A crashed
// primary is recovered even if the leader has all of its WAL: the recovery's checkpoint makes
// pg_rewind run, which removes files that no WAL describes (safety 13).
func followRecover(now time.Time, v *state.View) Verdict {
	c := v.Local.Obs.Control
	if v.IsRunning() || c == nil || v.Rejoin.Recovered || v.Internal.Data.Replaced != "" {
		return pass("no crash recovery is needed")
	}
	crashed := c.State == postgres.ControlInProduction || c.State == postgres.ControlShuttingDown ||
		c.State == postgres.ControlCrashRecovery
	if !crashed || v.Local.Obs.Standby && !hasInterruptedRecovery(v) {
		return pass("the server shut down cleanly, or was a standby")
	}
	return act("doing crash recovery in a single user mode",
		state.RunTask{Task: postgres.Task{Kind: postgres.TaskRecover}, Why: state.WhyRejoin})
}

// hasInterruptedRecovery reports whether a former primary has standby.signal without having become
// a standby, as when its agent was stopped during the recovery. Another attempt makes its WAL
// diverge, so a rewind must be possible.
func hasInterruptedRecovery(v *state.View) bool {
	o, leader := &v.Local.Obs, v.LeaderMember()
	return o.Control.State == postgres.ControlCrashRecovery && !o.Restored && isRewindable(v) &&
		!v.Settings.StandbyCluster && leader != nil &&
		postgres.Timeline(leader.Data.Timeline) > max(o.Control.Timeline, o.Stored.Timeline)
}

// followLineage asks the leader for its timeline and history. It does so before starting a server
// that may have WAL which the leader does not have, and when a running standby is not streaming.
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
	return pass("the leader belongs to our cluster, or was not checked")
}

// maxRewinds is how often a data directory is rewound against one leader, successfully or not. If
// it has still diverged after a rewind, repeating the rewind does not help.
const maxRewinds = 3

// diskRepairDelay is how long a disk must stay healthy before a rewind is retried for that reason.
// Space often returns gradually, and the rewind needs more of it than the health check does.
const diskRepairDelay = 30 * time.Second

// nextRewindAttempt is when pg_rewind is retried after it has failed maxRewinds times without
// changing anything. What it lacked (a connection to the leader, a privilege, a line of
// pg_hba.conf) may be there by then. The backoff doubles with each failure, up to an hour.
func nextRewindAttempt(v *state.View) time.Time {
	r := &v.Rejoin
	if afterRepair := v.Local.Internal.DiskRepaired.Add(diskRepairDelay); r.Failed.Before(afterRepair) {
		return afterRepair
	}
	return r.Failed.Add(min(time.Minute<<min(r.Rewinds-maxRewinds, 10), time.Hour))
}

// canRepair reports whether a diverged data directory may be rewound or replaced.
func canRepair(now time.Time, v *state.View, d postgres.Verdict) (rewind, clone bool) {
	if unrecordedPromotion(v) != 0 {
		return false, false
	}
	s, r := &v.Settings.Postgres, &v.Rejoin
	rewind = d.Divergence == postgres.DivergenceRewind && isRewindable(v) && r.Rewound < maxRewinds &&
		(r.Rewinds < maxRewinds || !v.Before(now, nextRewindAttempt(v)))
	if v.Ailment(postgres.VolumeMissing) != nil {
		// A copy would fill the mount point, and the volume would later hide it with the old files.
		// One rewind is tried, as it may do without pg_wal. The other attempts are kept for later.
		return rewind && r.Rewinds == 0, false
	}
	clone = s.RemoveOnDiverged || (s.RemoveOnRewindFailure && (r.Rewinds > 0 || r.Rewound > 0))
	return rewind, clone
}

// isRewindable reports whether the settings and our data allow pg_rewind.
func isRewindable(v *state.View) bool {
	c := v.Local.Obs.Control
	return v.Settings.Postgres.UsePgRewind && c != nil && (c.Checksums || c.WALLogHints)
}

// whyNotRewindable begins the advice for a standby whose settings or data forbid pg_rewind. It is
// empty if they allow it.
func whyNotRewindable(v *state.View) string {
	switch {
	case !v.Settings.Postgres.UsePgRewind:
		return "set use_pg_rewind, or "
	case !isRewindable(v):
		return "pg_rewind needs data checksums or wal_log_hints, and its control file shows neither; "
	}
	return ""
}

// followUnrecorded preserves the data of a standby cluster's member that has a timeline from a
// promotion unknown to the DCS. The DCS may have been restored to a state before that promotion, in
// which case nobody has demoted the cluster. The server runs without an upstream until an operator
// decides (safety 2.9).
func followUnrecorded(_ time.Time, v *state.View) Verdict {
	timeline := unrecordedPromotion(v)
	if timeline == 0 || !v.IsRunning() {
		return pass("the server has no timeline from an unrecorded promotion, or is down")
	}
	discard := reinitCommand(v)
	if v.IsStandbyLeader() {
		discard = "stop this agent, and empty its data directory"
	}
	return wait("this server has timeline %d of a promoted cluster, which is unknown to both its source and the "+
		"DCS: the DCS may have been restored from an older backup; to keep the data: tanistctl promote-cluster %s; "+
		"to discard it: %s", timeline, v.Self.Scope, discard)
}

// followStopToRewind stops a running standby whose WAL diverged. It first waits for up to a ttl
// while the position is inexact, because the standby may already be on the leader's timeline.
func followStopToRewind(now time.Time, v *state.View) Verdict {
	d, yes := hasDiverged(v)
	if !yes || !v.IsRunning() {
		return pass("nothing to stop")
	}
	if since := v.Local.LowerBound; !since.IsZero() && v.Before(now, since.Add(v.Settings.TTL)) {
		return waitAndObserve(now, v, time.Second, "this standby may have diverged: waiting for its exact WAL position")
	}
	if rewind, clone := canRepair(now, v, d); !rewind && !clone {
		if failed := rewindProblem(v); failed != "" || state.IsForked(v) {
			return wait("this standby diverged from the leader and cannot stream: %s%s; run: %s",
				d.Reason, failed, reinitCommand(v)).advisingReinit()
		}
		return wait("this standby diverged from the leader and cannot stream: %s; %srun: %s",
			d.Reason, whyNotRewindable(v), reinitCommand(v)).advisingReinit()
	}
	return act("diverged from the leader: "+d.Reason, fastStop(now, v, state.WhyRejoin))
}

// followArchive saves the unarchived WAL of a server that was stopped as a primary. The leader may
// not have these files, a rewind or a clone deletes them, and a standby does not archive. The files
// are set aside and archived in the background; if that is impossible, the member rejoins after
// five minutes at the latest. A server that was meanwhile started without an upstream is stopped
// first.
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
		return pass("standbys archive this WAL too")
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

// followRewind runs pg_rewind, once the leader has completed a checkpoint after its promotion.
// A standby that has crashed is started and shut down first.
func followRewind(now time.Time, v *state.View) Verdict {
	d, yes := hasDiverged(v)
	if rewind, _ := canRepair(now, v, d); !yes || !rewind {
		return pass("nothing to rewind, or it cannot be rewound")
	}
	if m := v.LeaderMember(); m != nil && m.Data.CheckpointAfterPromote != nil && !*m.Data.CheckpointAfterPromote {
		return wait("waiting for the leader %s to checkpoint after its promotion", m.Name)
	}
	if needsCleanShutdown(v) {
		start := standbyStartFrom(v, nil, state.WhyRejoin)
		// The archive has the leader's timeline, which would fail the start.
		start.Task.Lineage, start.Task.WithoutArchive = v.Rejoin.Lineage, true
		return act("starting the crashed standby, to shut it down cleanly before pg_rewind: "+d.Reason, start)
	}
	t := rewindTask(v)
	return act("running pg_rewind from "+t.Upstream.Name+": "+d.Reason, state.RunTask{Task: t, Why: state.WhyRejoin})
}

// needsCleanShutdown reports whether a standby has crashed, and has not tried to recover yet. The
// rewind would otherwise recover it in single-user mode, which writes WAL on a timeline that
// belongs to another server. If the rewind then failed, no comparison would reveal those records.
func needsCleanShutdown(v *state.View) bool {
	o, last := &v.Local.Obs, v.LastResult(postgres.TaskStart)
	hasCrashed := o.Control != nil && o.Control.State == postgres.ControlArchiveRecovery && !o.NeverConsistent
	return hasCrashed && (last == nil || !isStartBeforeRewind(last.Task) || v.Local.Resumed.After(last.At))
}

func isStartBeforeRewind(t postgres.Task) bool {
	return t.Kind == postgres.TaskStart && t.Lineage != nil
}

// startBeforeRewindTimeout ends such a start, which waits for ever if its own WAL is incomplete.
const startBeforeRewindTimeout = 10 * time.Minute

// followWipe empties a data directory that cannot follow the leader, if the configuration allows
// that; the member is then cloned again. One of these must be proven: its WAL has diverged, the
// leader has removed the WAL that it needs next, or PostgreSQL rejects its timeline history.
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

// followIncomplete keeps the server down if its data directory has never reached consistency and
// its WAL is not known to be part of the leader's. The end of its own WAL may be missing, and only
// a server that has that WAL can send it: without an upstream, recovery would wait forever. (A base
// backup that was never started, and has no position in pg_control, does contain that WAL.) If
// there is no leader, the server is started anyway: see vacant.down and task.old-leader.
func followIncomplete(now time.Time, v *state.View) Verdict {
	d := v.LineageVerdict()
	_, _, known := postgres.StandingOf(v.Local.Obs)
	switch {
	case v.IsRunning() || !v.Local.Obs.NeverConsistent || !known:
		return pass("the server is running, has reached consistency before, or was never started")
	case d.Divergence == postgres.DivergenceNone:
		return pass("our WAL is part of the leader's")
	case d.Divergence == postgres.DivergenceUnknown:
		return wait("this standby has never reached consistency, and stays down until its WAL is compared with the "+
			"leader's: %s",
			d.Reason)
	}
	return wait("this standby has never reached consistency, and has diverged from the leader: %s; run: %s",
		d.Reason, reinitCommand(v)).advisingReinit()
}

// recoveryProblem says why the crash recovery in single-user mode failed, as a prefix for a reason.
func recoveryProblem(v *state.View) string {
	if last := v.LastResult(postgres.TaskRecover); v.Rejoin.Recovered && last != nil && last.Fault != nil {
		return "the crash recovery in single-user mode failed: " + last.Fault.Text + "; "
	}
	return ""
}

// rewindProblem says why the last rewind failed, as a suffix for a reason.
func rewindProblem(v *state.View) string {
	switch r := &v.Rejoin; {
	case r.Rewinds > 0:
		return "; pg_rewind failed: " + r.Problem
	case r.Rewound > 0:
		return "; pg_rewind did not help"
	}
	return ""
}
