package rules

import (
	"time"

	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// blockingWork names the work on the server that a new order would have to wait for. It is empty if
// there is none, or only brief work.
func blockingWork(v *state.View) string {
	switch t := v.Task; {
	case v.Order != nil && v.Order.What != state.OrderTransition: // which ends by itself, or is replaced
		return string(v.Order.What)
	case v.Handover != nil:
		return string(v.Handover.Why)
	case t == nil || state.LeavesServerAlone(t.Task.Kind):
		return ""
	case t.Task.Kind == postgres.TaskCheckpoint, t.Task.Kind == postgres.TaskLineage,
		t.Task.Kind == postgres.TaskFollow:
		return ""
	default:
		return string(t.Task.Kind)
	}
}

// meetsRestartConditions reports whether the server meets the conditions of a restart.
func meetsRestartConditions(v *state.View, want state.RestartIf) bool {
	s := v.Local.Obs.SQL
	switch {
	case want.Role != "" && want.Role != Role(v):
		return false
	case want.Below != 0 && (s == nil || s.ServerVersion >= want.Below):
		return false
	}
	return !want.Pending || len(v.Local.Obs.PendingRestart) > 0
}

// restartRefusal says why a restart is refused, in Patroni's words where it has some. It is empty
// if the restart is accepted.
func restartRefusal(now time.Time, v *state.View, r state.Restart) string {
	switch {
	case !r.At.IsZero() && v.Scheduled != nil:
		return "Another restart is already scheduled"
	case !r.At.IsZero() && v.Settings.Paused:
		return "Can't schedule restart in the paused state"
	case !r.At.IsZero() && !v.IsRunning():
		return "the server is down: there is nothing to restart later"
	case !r.At.IsZero():
		return ""
	case blockingWork(v) != "":
		return blockingWork(v) + " already in progress"
	case !v.HasData():
		return "there is no data directory to start a server on"
	case !meetsRestartConditions(v, r.If):
		return "restart conditions are not satisfied"
	case v.IsRunning() && v.Local.Obs.Accepting == postgres.AcceptingStarting:
		return "postgres is still starting"
	case v.MayWrite() && !v.Leads():
		return "this server accepts writes without the leader key: it would not restart as a primary"
	case v.MayWrite() && !v.HasAuthority(now):
		return "DCS is not accessible: the server could not be started again as a primary"
	}
	return ""
}

// reinitializeRefusal says why a reinitialization is refused, or is empty. The leader must be
// available as a source before anything is deleted.
func reinitializeRefusal(v *state.View, r state.Reinitialize) string {
	switch {
	case v.Leads() || v.Lease.State == state.LeaseDoubt:
		return "I am the leader, can not reinitialize"
	case v.OtherLeader() == nil:
		return "Cluster has no leader, can not reinitialize"
	case !state.IsRunningLeader(v.LeaderMember()) || v.LeaderUpstream() == nil:
		return "the leader " + v.OtherLeader().Name + " is not running: there would be nothing to clone from"
	case blockingWork(v) != "" && !r.Force:
		return blockingWork(v) + " already in progress"
	case v.MayWrite():
		return "this server accepts writes"
	}
	return ""
}

// orderReplies returns the reply to the client of the current order, if it still waits.
func orderReplies(v *state.View, refused string) []state.Action {
	if v.Order == nil || v.Order.Command == 0 {
		return nil
	}
	r := state.Reply{Command: v.Order.Command, Refused: refused}
	if isReplyUnawaited(v, r) {
		return nil
	}
	return []state.Action{r}
}

// checkLeaderAlive polls the leader before we delete data that only it can restore. Its member key
// still says "running" for a while after its host has gone. The verdict matches while the poll is
// in progress.
func checkLeaderAlive(now time.Time, v *state.View, since time.Time) (asking Verdict, why string) {
	m := v.LeaderMember()
	p := v.Peers[m.Name]
	switch polls := ask(now, v, m, since, maxReplyAge); {
	case isBeingAsked(v, m.Name):
		return wait("a reinitialization is requested: checking whether %s is running", m.Name), ""
	case len(polls) > 0:
		return act("a reinitialization is requested: checking whether "+m.Name+" is running", polls...), ""
	case !p.Answer.Reachable:
		return pass(""), "the leader " + m.Name + " does not answer: there may be nothing to clone from"
	case !p.Answer.Writable && !v.Settings.StandbyCluster:
		return pass(""), "the leader " + m.Name + " does not accept writes: there may be nothing to clone from"
	}
	return pass(m.Name + " is running"), ""
}
