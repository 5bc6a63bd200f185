package rules

import (
	"slices"

	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// A standby that starts asks the archive for files that it has, and for others that do not exist.
// It waits for each answer without a limit. So a start that the agents have caused themselves does
// without the archive, where another source has all that it needs (safety 15.2).

// startsWithoutArchive reports whether a start with that upstream, which may be nil, is such a one.
// The first leader after the rollback of a restore reads the archive, which may have later commits
// (safety 21.7).
func startsWithoutArchive(v *state.View, upstream *postgres.Upstream) bool {
	switch {
	case upstream == nil:
		return v.LeadsFirstAfterRestore() && v.CurrentRestore().Undoes == "" || leadsFirstAfterUpgradeRollback(v)
	case upstream.NoStream || v.Settings.StandbyCluster:
		return false
	}
	stop, clone := beforeFirstStart(v, postgres.TaskStop), beforeFirstStart(v, postgres.TaskClone)
	return v.CurrentRestore() != nil && beforeFirstStart(v, postgres.TaskSwitch) != nil ||
		stop != nil && stop.Fault == nil && v.ShutDownCleanly() && isAgentsOwnStop(v, stop) ||
		clone != nil && v.Local.Cloned && isBaseBackup(clone.Task) && methodsMayPredateUpgrade(v)
}

// beforeFirstStart returns the last result of that kind, unless a start was tried since, or the
// data were cloned or rewound.
func beforeFirstStart(v *state.View, kind postgres.TaskKind) *state.TaskResult {
	result := v.LastResult(kind)
	isLater := func(other postgres.TaskKind) bool {
		l := v.LastResult(other)
		return l != nil && l.At.After(result.At)
	}
	if result == nil ||
		slices.ContainsFunc([]postgres.TaskKind{postgres.TaskStart, postgres.TaskClone, postgres.TaskRewind}, isLater) {
		return nil
	}
	return result
}

// isAgentsOwnStop reports whether the server was stopped for a major upgrade, for larger settings,
// or to copy logical slots.
func isAgentsOwnStop(v *state.View, stop *state.TaskResult) bool {
	if stop.Why == state.WhyRestart { // in synchronous mode, follow.slots restarts by an order
		return hasOrder(v, state.OrderRestart) && !v.Configured.Copied.At.Before(v.Order.Since)
	}
	return stop.Why == state.WhyUpgrade || stop.Why == state.WhySettings || stop.Why == state.WhySlots
}

// isBaseBackup reports whether a clone could use only pg_basebackup, which includes its WAL.
func isBaseBackup(clone postgres.Task) bool {
	return len(clone.Methods) == 1 && clone.Methods[0].Name == postgres.MethodBaseBackup
}
