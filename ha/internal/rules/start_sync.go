package rules

import (
	"time"

	"github.com/tanist-ha/tanist/ha/internal/state"
)

// slowReadRules keep commits going while the leader waits for a read of its data directory.
var slowReadRules = []Rule{
	{"start.slow-read-sync", evenPaused, inParallel(state.LaneStore, startSlowReadSync)},
}

// startSlowReadSync does the work of sync.keep while reads of the data directory time out. That
// needs only SQL results, and commits would otherwise wait for a lost standby until the read ends.
func startSlowReadSync(now time.Time, v *state.View) Verdict {
	switch applies, why := syncApplies(now, v); {
	case !v.Local.Obs.ReadTimedOut || v.Local.Obs.SQL == nil:
		return pass("the data directory was read in time, or the server does not respond either")
	case !applies:
		return pass(why)
	case v.Task != nil || v.StoreChanged() || v.Store.Problem != "" || v.IsClosedToClients():
		return pass("a task is running, the DCS was replaced or is unreachable, or no client can commit")
	}
	return syncKeep(now, v)
}
