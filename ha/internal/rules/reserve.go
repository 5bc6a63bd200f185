package rules

import (
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/state"
)

// The timeline that a standby leader reserved with its key may since have been reached by the
// remote primary. When its cluster is promoted, it reserves another one with a renewal. An election
// could choose another member than the one that the other site streams from. So does a leader whose
// server ran as a standby while the store was away.

// reserveTimeline gets a number for a promotion that has none (C9).
func reserveTimeline(now time.Time, v *state.View) Verdict {
	switch {
	case v.Store.Urgent:
		return act("is a timeline reserved for the promotion?", state.LoadCluster{})
	case v.Lease.Reserves > 0 && !v.StoreChanged():
		r := renewal(now, v)
		r.Request.Timeline = uint32(nextTimeline(v))
		return act("reserving a timeline for the promotion", r)
	}
	return act("no timeline above ours is reserved: releasing the leader key to acquire it again with one",
		Release(v, dcs.StateRunning))
}
