package rules

import (
	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// taskJustSucceeded reports whether a task of this kind has succeeded since the last observation.
func taskJustSucceeded(v *state.View, kind postgres.TaskKind) bool {
	return observedBeforeTask(v) && v.LastTask.Task.Kind == kind && v.LastTask.Fault == nil
}

// Role is the role that we publish.
func Role(v *state.View) dcs.Role {
	switch {
	case !v.Local.Known || v.NeedsData():
		return dcs.RoleUninitialized
	case v.Task != nil && v.Task.Task.Kind == postgres.TaskPromote,
		v.IsStandby() && taskJustSucceeded(v, postgres.TaskPromote):
		return dcs.RolePromoted
	case v.HoldsKey() && !v.IsRunning() && v.StartsAsPrimary():
		return dcs.RolePrimary // before the server can write (safety 3.1)
	case v.HoldsKey() && isRestarting(v) && v.Local.WasPrimary:
		return dcs.RolePrimary // a restart is too short to need another leader
	case v.Task != nil && v.Task.Task.Kind == postgres.TaskStop && v.Task.Phase != "":
		if v.Local.WasPrimary {
			return dcs.RoleDemoted
		}
	case v.IsPrimary() && !v.IsClosedToClients():
		return dcs.RolePrimary
	case v.IsRunning() && v.Local.Obs.SQL == nil && v.MayWrite():
		return dcs.RolePrimary
	case !v.IsRunning() && v.Local.WasPrimary:
		if v.HoldsKey() && !v.Local.Crashed.IsZero() {
			return dcs.RolePrimary
		}
		return dcs.RoleDemoted
	}
	if v.IsStandbyLeader() && v.IsStandby() {
		return dcs.RoleStandbyLeader
	}
	return dcs.RoleReplica
}

// isRestarting reports whether the server is down, or about to be, for a requested restart.
func isRestarting(v *state.View) bool {
	if !hasOrder(v, state.OrderRestart) || !v.Shutdown.IsZero() {
		return false
	}
	t := v.Task
	return !v.IsRunning() ||
		t != nil && (t.Task.Kind == postgres.TaskStart || t.Task.Kind == postgres.TaskStop && t.Phase != "")
}

// State is the state of the server that we publish.
func State(v *state.View) dcs.State {
	if isRestarting(v) {
		return dcs.StateRestarting
	}
	if t := v.Task; t != nil {
		switch t.Task.Kind {
		case postgres.TaskBootstrap:
			return bootstrapState(t.Phase)
		case postgres.TaskClone, postgres.TaskRewind, postgres.TaskWipe:
			return dcs.StateCreating
		case postgres.TaskStart, postgres.TaskRecover:
			return dcs.StateStarting
		case postgres.TaskStop:
			switch t.Phase {
			case postgres.PhaseShutDown:
				return dcs.StateStopped
			case "": // others must know that clients still write
			default:
				return dcs.StateStopping
			}
		}
	}
	switch {
	case v.IsRunning() && v.Local.Obs.Accepting == postgres.AcceptingStarting,
		!v.IsRunning() && taskJustSucceeded(v, postgres.TaskStart):
		return dcs.StateStarting
	case v.IsRunning():
		return dcs.StateRunning
	case !v.Shutdown.IsZero():
		return dcs.StateStopped
	case v.Local.StartFailures > 0:
		return dcs.StateStartFailed
	case v.LastTask != nil && v.LastTask.Why == state.WhyCatchUp: // standbys would wait for a stopped leader
		return dcs.StateCrashed
	case !v.Local.Crashed.IsZero() && v.Local.Halted.IsZero():
		return dcs.StateCrashed
	}
	return dcs.StateStopped
}

// PolledState is the state in the node's status, which answers polls. A standby counts as starting
// until it answers a query, for up to a ttl, so that elections and switchovers wait for its WAL
// position (safety 3.2). Its member key says running, because it can already confirm commits.
func PolledState(v *state.View) dcs.State {
	published, since := State(v), v.Local.Internal.LastStarting
	if published == dcs.StateRunning && !v.MayWrite() && !since.IsZero() && v.Local.At.Sub(since) < v.Settings.TTL {
		return dcs.StateStarting
	}
	return published
}

// bootstrapState is the state that we publish in this phase of a bootstrap.
func bootstrapState(phase postgres.PhaseName) dcs.State {
	switch phase {
	case postgres.PhaseRestoring:
		return dcs.StateCustomBootstrap
	case postgres.PhaseReplaying:
		return dcs.StateAfterCustomBootstrap
	}
	return dcs.StateInitializing
}

// orderInterruptsStream reports whether an order is about to stop the server, or has not brought it
// back yet. The order itself may last much longer: from before a checkpoint until the agent can log
// in again.
func orderInterruptsStream(v *state.View) bool {
	switch o, pm := v.Order, v.Local.Obs.Postmaster; {
	case o == nil:
		return false
	case pm == nil || State(v) != dcs.StateRunning:
		return true
	default:
		return *pm == o.Before && (o.What != state.OrderRestart || !o.Internal.Prepared.IsZero())
	}
}

// IsRoleChangeInProgress reports whether a running task changes what the callbacks report.
func IsRoleChangeInProgress(v *state.View) bool {
	return v.Task != nil && v.Task.Task.Kind != postgres.TaskCheckpoint && v.Task.Task.Kind != postgres.TaskLineage &&
		!state.LeavesServerAlone(v.Task.Task.Kind)
}
