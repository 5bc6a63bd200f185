package agent

import (
	"context"
	"time"

	"github.com/tanist-ha/tanist/ha"
)

// rosterTimeout bounds a write of the roster, and the wait before the next attempt.
const rosterTimeout = 10 * time.Second

// keepRoster has the leader record the members in the DCS, until ctx ends. No rule waits for
// the roster, so it is written beside the node.
func (a *Agent) keepRoster(ctx context.Context) {
	for ctx.Err() == nil {
		st, err := a.node.Wait(ctx, func(st *ha.Status) bool {
			return st.Cluster.LeaderName() == st.Name && st.StoreProblem == "" && !st.ShuttingDown &&
				!st.Cluster.IsRosterCurrent()
		})
		if err != nil {
			return
		}
		attempt, cancel := context.WithTimeout(ctx, rosterTimeout)
		if err := a.store.UpdateRoster(attempt, &st.Cluster); err != nil { // the node reports a failing DCS
			a.log.Debug("could not update the roster in the DCS", "error", err)
		}
		// After a timeout, the next round tries again.
		_, _ = a.node.Wait(attempt, func(now *ha.Status) bool {
			return now.Cluster.RosterVersion != st.Cluster.RosterVersion
		})
		cancel()
	}
}
