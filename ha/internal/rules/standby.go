package rules

import (
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// pausedByHand reports whether somebody has paused the replay. It is left alone.
func pausedByHand(v *state.View) bool {
	return v.IsStandby() && v.Local.Obs.SQL.ReplayPaused && len(v.Local.Obs.Lacks) == 0
}

// restartPatience is how long a standby that needs a restart lets others go first. They may be
// down, or their agents may be.
func restartPatience(v *state.View) time.Duration { return max(3*v.Settings.LoopWait, 10*time.Second) }

// restartSettle is given to other standbys to find out that they need a restart, too: they replay
// the same record at the same time.
const restartSettle = time.Second

// feed stops a starved standby; it is started with what it needs.
func feed(now time.Time, v *state.View, why string) Verdict {
	return act("the replay is paused, and resumes after a restart: "+why,
		state.RunTask{Task: orderly(now, v, postgres.Task{Kind: postgres.TaskStop, Stop: postgres.StopFast}), Why: state.WhySettings})
}

// restartsFirst names a standby that restarts now, or is to do so before us; "": nobody.
func restartsFirst(v *state.View) string {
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
