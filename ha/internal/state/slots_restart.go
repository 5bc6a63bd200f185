package state

import (
	"slices"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/postgres"
)

// A new logical slot makes all standbys need a restart at about the same time. Each says so in its
// member key, and they take turns by name.

// slotCopyRestartBackoff is the time between the first two restarts for the same copies of slots.
// It doubles after that.
const slotCopyRestartBackoff = 10 * time.Minute

// WhyNoSlotRestart says why our standby is not restarted to copy logical slots. It is empty if that
// restart is due.
func WhyNoSlotRestart(now time.Time, v *View) string {
	switch {
	case len(v.CopiesNeedingRestart()) == 0:
		return "no copy of a logical slot is missing"
	case v.Order != nil && v.Order.What == OrderRestart:
		return "the server is about to be restarted"
	case !v.Local.NotStreaming.IsZero() || !v.LeaderReady():
		return "cannot copy logical slots yet: the standby does not stream"
	case v.Store.Problem != "":
		return "cannot copy logical slots now: without the DCS, no other standby can replace this one"
	case len(v.CopyableSlots()) == 0:
		return "cannot copy logical slots yet: their consumers need WAL that may not be here"
	}
	tries := v.NewCopyAttempt(now).Tries
	if tries > 1 && v.Before(now, v.Configured.Copied.At.Add(slotCopyRestartBackoff<<min(tries-2, 8))) {
		return "a restart to copy logical slots did not help"
	}
	return ""
}

// SlotRestartStep is what our member key says of a restart to copy logical slots.
func SlotRestartStep(v *View) string {
	switch {
	case v.Task != nil && v.Task.Why == WhySlots,
		v.Order != nil && v.Order.What == OrderRestart && len(v.CopyableSlots()) > 0:
		return dcs.RestartBegun
	case !v.Internal.SlotRestart.IsZero():
		return dcs.RestartDue
	}
	return ""
}

// SlotRestartAhead names a running standby whose restart to copy logical slots has begun, or comes
// before ours. It is empty if there is none. One with a disk problem may never get any further.
func SlotRestartAhead(v *View) string {
	isDiskProblem := func(f finding.Finding) bool { return postgres.AilmentKind(f.Kind).Disk() }
	for i := range v.Store.Cluster.Members {
		m := &v.Store.Cluster.Members[i]
		isAhead := m.Data.TanistRestart == dcs.RestartBegun && m.Name != v.Self.Name ||
			m.Data.TanistRestart == dcs.RestartDue && m.Name < v.Self.Name
		if isAhead && m.Data.State == dcs.StateRunning && !slices.ContainsFunc(m.Data.TanistFindings, isDiskProblem) {
			return m.Name
		}
	}
	return ""
}
