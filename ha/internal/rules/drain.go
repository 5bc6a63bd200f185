package rules

import (
	"fmt"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/ha/internal/state"
)

// drainRules decide how long a planned stop of the primary waits for routers, such as PgBouncer, to
// finish their open transactions. That wait only spares clients an error. If the primary has to be
// demoted to prevent split brain, the wait is cancelled.
var drainRules = []Rule{
	{"drain.done", evenPaused, drainDone},
	{"drain.late", evenPaused, reportsFailure(drainLate)},
}

func drainApplies(_ time.Time, v *state.View) (bool, string) {
	t := v.Task
	return t != nil && !t.DrainAt.IsZero() && !t.Drained && t.Cancelled == "", "no stop waits for routers"
}

// drainDone continues the stop when every router has finished its transactions, or the server has
// exited.
func drainDone(_ time.Time, v *state.View) Verdict {
	if v.Routers.Count > 0 && v.IsRunning() {
		return pass("routers are still finishing their transactions")
	}
	return act("no router has open transactions on this server", state.EndDrain{Task: v.Task.ID})
}

// drainLate continues the stop after drain_timeout, and names the routers that are late. A stop
// with a deadline gives them at most a quarter of its time.
func drainLate(now time.Time, v *state.View) Verdict {
	t, limit := v.Task, v.Settings.DrainTimeout
	if !t.Task.By.IsZero() {
		limit = min(limit, t.Task.By.Sub(t.DrainAt)/4)
	}
	if v.Before(now, t.DrainAt.Add(limit)) {
		return pass("the routers still have time")
	}
	late := strings.Join(v.Routers.Names, ", ")
	if more := v.Routers.Count - len(v.Routers.Names); more > 0 {
		late += fmt.Sprintf(" and %d more", more)
	}
	return act("stopping the server although routers have not finished within tanist.drain_timeout: "+late,
		state.EndDrain{Task: t.ID, Late: true})
}
