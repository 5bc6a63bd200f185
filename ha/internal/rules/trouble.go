package rules

import (
	"strings"

	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// troubles are the rules that decide only when something has failed. Others may report a failure in
// their sentence.
var troubles = map[state.RuleID]bool{
	"authority.overdue": true, "authority.lost": true, "authority.ending": true, "authority.none": true, "authority.unguarded": true,
	"watchdog.refused": true, "pulse.sweep": true, "handover.stop-failed": true, "handover.give-up": true, "handover.expired": true,
	"start.name-taken": true, "start.slot-taken": true, "start.other-cluster": true, "start.data-unusable": true, "found.failed": true, "wiped.foreign": true,
	"leader.crash-hand-over": true, "leader.sick": true, "vacant.unfit": true, "leader.start-failed": true, "leader.fence-refused": true, "leader.promote-failed": true, "leader.request-failed": true,
	"vacant.fence-refused": true, "follow.unrelated": true, "follow.incomplete": true,
	"follow.stop-to-rewind": true, "follow.wipe": true, "follow.stuck": true, "leader.catch-up-failed": true,
	"leader.restore-fails": true,

	"leader.incomplete": true, "task.incomplete": true,
}

// Trouble reports whether a decision tells of a failure: then its line in the log is a warning.
func Trouble(v *state.View, r Reason) bool {
	if troubles[r.Rule] {
		return true
	}
	if r.Rule == "handover.release-short" { // nobody may be there to hand over to
		return v.Handover != nil && v.Handover.Best != 0
	}
	faults := []string{v.Problem, v.Local.StartProblem, v.Fence.Problem, v.Watchdog.Problem, state.ArchiveTooSlow, standbyLost}
	if v.LastTask != nil && v.LastTask.Fault != nil && v.LastTask.Task.Kind != postgres.TaskLineage {
		faults = append(faults, v.LastTask.Fault.Text)
	}
	// A leader that starts or stops does not answer at once.
	if v.Rejoin.Tries == 0 || v.Now.Sub(v.Rejoin.First) > LineagePatience/2 {
		faults = append(faults, v.Rejoin.Problem)
	}
	for _, f := range faults {
		if f != "" && strings.Contains(r.Text, f) {
			return true
		}
	}
	return false
}
