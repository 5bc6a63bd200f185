package rules

import (
	"cmp"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// taskRules apply while a task, such as a start, a clone or a rewind, is running on the server.
var taskRules = []Rule{
	{"task.pointless", unlessPaused, taskPointless},
	{"task.old-leader", unlessPaused, taskOldLeader},
	{"task.incomplete", unlessPaused, reportsFailure(taskIncomplete)},
	{"task.running", evenPaused, taskRunning},
}

func taskApplies(_ time.Time, v *state.View) (bool, string) {
	return v.Task != nil, "no task runs on the server"
}

// taskPointless cancels work that is no longer useful: work that keeps the server out of an
// election, a clone or rewind whose source is gone while another member is the leader, a rewind
// that has copied nothing for 30 seconds since another member became the leader, the clone of a
// standby leader when a member with data has to take over, a start before a rewind that takes ten
// minutes, and a leader's start that exceeds primary_start_timeout while another member could take
// over.
func taskPointless(now time.Time, v *state.View) Verdict {
	t := v.Task
	switch {
	case t.Cancelled != "":
		return pass("the task is ending")
	case t.Task.Kind == postgres.TaskArchive && v.LeaderName() == "":
		return act("there is no leader, and this node may be needed: postponing the archiving",
			state.CancelTask{Task: t.ID, Cause: "there is no leader"})
	case t.Task.Kind == postgres.TaskLineage && v.IsVacant() && v.AcceptedLeader() == nil && !v.Settings.StandbyCluster:
		return act("there is no leader, and this node may be needed: cancelling the comparison with the last leader",
			state.CancelTask{Task: t.ID, Cause: "there is no leader"})
	case t.Task.Kind == postgres.TaskFetchWAL && v.OtherLeader() == nil:
		return act("there is no leader, and this node may be needed: ending the fetch of the last leader's WAL",
			state.CancelTask{Task: t.ID, Cause: "there is no leader"})
	case t.Task.Kind == postgres.TaskArchive && !v.Before(now, t.Since.Add(archiveTimeout)):
		return act(state.ArchiveTooSlow+": this member rejoins without archiving it",
			state.CancelTask{Task: t.ID, Cause: state.ArchiveTooSlow, Overdue: true}).asFailure()
	case t.Task.Kind == postgres.TaskClone && t.Why == state.WhyRejoin && v.HoldsKey() && needsOtherLeader(now, v):
		return act("the standby cluster was promoted, or a failover is requested: cancelling the clone",
			state.CancelTask{Task: t.ID, Cause: "another member has to take over"})
	case t.Task.Kind == postgres.TaskClone || t.Task.Kind == postgres.TaskRewind:
		return cancelWithoutSource(now, v)
	case isStartBeforeRewind(t.Task) && !v.Before(now, t.Since.Add(startBeforeRewindTimeout)):
		return act("the crashed standby has not recovered in time: leaving that to the rewind",
			state.CancelTask{Task: t.ID, Cause: "the recovery takes too long", Overdue: true})
	case t.Task.Kind == postgres.TaskStart && v.HoldsKey() && (t.Task.AsPrimary || !v.Settings.StandbyCluster) &&
		!v.Before(now, t.Since.Add(primaryStartTimeout(v))):
		polls, _ := candidatePolls(now, v)
		switch {
		case electableStandby(now, v) != nil:
			return act("the server takes longer to start than primary_start_timeout",
				state.CancelTask{Task: t.ID, Cause: state.StartTooSlow, Overdue: true})
		case len(polls) > 0:
			return act("the server takes longer to start than primary_start_timeout: looking for a candidate", polls...)
		}
	}
	return pass("the task is still needed")
}

// rewindSilenceLimit is how long a rewind from a former leader may copy nothing. A running copy
// reports its progress every five seconds.
const rewindSilenceLimit = 30 * time.Second

// cancelWithoutSource cancels a clone or rewind whose source is gone or silent, and is not the
// leader. A member key does not prove that the server works: if it is frozen, or its disk hangs,
// its kernel keeps the connection open. A rewind that still copies, as it may from the former
// leader of a standby cluster, is left alone, because an interruption costs a clone.
func cancelWithoutSource(now time.Time, v *state.View) Verdict {
	t, up, l := v.Task, v.Task.Task.Upstream, v.OtherLeader()
	switch {
	case up == nil || l == nil || l.Name == up.Name || up.Name == state.RemoteName || t.Phase == postgres.PhaseCopied:
	case v.Store.Cluster.Member(up.Name) == nil:
		return act("the source of the clone or rewind is gone: "+up.Name,
			state.CancelTask{Task: t.ID, Cause: "its source, " + up.Name + ", has gone"})
	case t.Task.Kind == postgres.TaskRewind &&
		!v.Before(now, latest(v.Rejoin.Since, t.Internal.Copied).Add(rewindSilenceLimit)):
		why := "its source, " + up.Name + ", sends nothing, and " + l.Name + " is now the leader"
		return act("cancelling the rewind: "+why, state.CancelTask{Task: t.ID, Cause: why})
	}
	return pass("the task is still needed")
}

// needsOtherLeader reports whether a standby leader without data has to make way: its cluster is
// promoted, or an operator has asked for another leader.
func needsOtherLeader(now time.Time, v *state.View) bool {
	f := v.Store.Cluster.Failover
	return !v.Settings.StandbyCluster || v.RequestDue(now, f) && f.Candidate != v.Self.Name
}

// taskOldLeader cancels the start of a standby that has never reached consistency, has accepted no
// connections for a while, and was started under another leader or none. If the end of its WAL is
// missing, it would wait for that WAL forever, and its upstream cannot be changed in that state. A
// server that has reached consistency before recovers by itself and is never interrupted, however
// long it takes. Nor is a start interrupted before pg_control shows a position, for example while
// files are synced or the first WAL is restored from an archive: it could not be compared with the
// leader's WAL.
func taskOldLeader(now time.Time, v *state.View) Verdict {
	t := v.Task
	switch end := t.Since.Add(v.Settings.LoopWait); {
	case t.Cancelled != "" || !v.Local.Obs.NeverConsistent || !startsWithOldUpstream(v):
		return pass("no standby that has yet to reach consistency was started under another leader")
	case v.Before(now, end):
		return wait("%s in progress; %s is now the leader", t.Task.Kind, v.Store.Cluster.Leader.Name)
	}
	return act("this standby has never reached consistency, and was started under another leader: restarting it",
		state.CancelTask{Task: t.ID, Cause: v.Store.Cluster.Leader.Name + " is now the leader"})
}

// taskIncomplete does the same as leader.incomplete while a start that this agent began is still
// running.
func taskIncomplete(now time.Time, v *state.View) Verdict { return leaderIncomplete(now, v) }

// startsWithOldUpstream reports whether a standby is being started without an upstream, or with one
// that no longer leads. A member that leads again may have been rewound meanwhile, and a standby
// leader may have been promoted without the WAL that the copy needs. So its WAL is compared again
// unless it is on the timeline that the copy was made from.
func startsWithOldUpstream(v *state.View) bool {
	t, u, l := v.Task, v.Upstream(), v.LeaderMember()
	// A stream does not need the leader's checkpoint, which may take minutes.
	serves := state.IsRunningLeader(l) && l.Data.State == dcs.StateRunning && l.Data.Role != dcs.RolePromoted
	if t.Task.Kind != postgres.TaskStart || t.Task.AsPrimary || v.OtherLeader() == nil || u == nil || !serves {
		return false
	}
	if _, _, known := postgres.StandingOf(v.Local.Obs); !known {
		return false // it would restart without an upstream, and be cancelled before any progress
	}
	if t.Task.Upstream == nil || t.Task.Upstream.Primary && !u.Primary { // it would wait for a primary
		return true
	}
	c, from := v.Local.Obs.Control, t.Task.Upstream.Name
	if from == u.Name || from == l.Name {
		hasChanged := t.Since.Before(v.Rejoin.Since) || state.WasPromotedSinceComparison(v)
		return hasChanged && c != nil && postgres.Timeline(l.Data.Timeline) != c.MinRecoveryTimeline
	}
	return true
}

// taskRunning waits for the end of the task; the leader key is renewed meanwhile.
func taskRunning(now time.Time, v *state.View) Verdict {
	t := v.Task
	switch {
	case v.IsFinishingShutdown():
		return awaitFinalArchiving(now, v)
	case t.Cancelled != "":
		givesUpWAL := t.Internal.Overdue && t.Task.Kind == postgres.TaskArchive
		return wait("%s is ending: %s", t.Task.Kind, t.Cancelled).asFailureIf(givesUpWAL)
	case t.Task.Kind == postgres.TaskArchive:
		end := t.Since.Add(archiveTimeout)
		return wait("archiving the server's remaining WAL: %s", cmp.Or(t.Text, "looking for files")).until(end)
	case t.Task.Kind == postgres.TaskLineage:
		return wait("%s", describeComparison(v))
	case t.Text != "":
		return wait("%s in progress: %s", t.Task.Kind, t.Text)
	case t.Task.Kind == postgres.TaskStart && t.Task.AsPrimary:
		end := t.Since.Add(primaryStartTimeout(v))
		if !v.Before(now, end) {
			return wait("starting the primary takes longer than primary_start_timeout, but no other member can " +
				"take over")
		}
		return wait("starting the primary").until(end)
	case t.Task.Kind == postgres.TaskStart && (v.Local.Obs.NeverConsistent || v.Rejoin.Rewound > 0):
		end := t.Since.Add(3 * v.Settings.LoopWait)
		if v.Before(now, end) {
			return wait("start in progress")
		}
		return wait("start in progress: this standby has not replayed enough WAL to reach consistency; if "+
			"PostgreSQL's own log says that a WAL segment has been removed, run: %s", reinitCommand(v)).advisingReinit()
	}
	return wait("%s in progress", t.Task.Kind)
}
