package ha

import (
	"time"

	"github.com/tanist-ha/tanist/dcs"
)

// The timeline that a standby leader reserved with its key may since have been reached by the remote
// primary. When its cluster is promoted, it reserves another one with a renewal. An election could
// choose another member than the one that the other site streams from. So does a leader whose server
// ran as a standby while the store was away.

// reserveTries is how many renewals may fail to reserve before the leader key is released.
const reserveTries = 3

// reserveTimeline gets a number for a promotion that has none (C9).
func (v *View) reserveTimeline(now time.Time) Verdict {
	switch {
	case v.Store.Urgent:
		return act("is a timeline reserved for the promotion?", LoadCluster{})
	case v.Lease.Reserves > 0 && !v.changed():
		r := v.renewal(now)
		r.Request.Timeline = uint32(v.nextTimeline())
		return act("reserving a timeline for the promotion", r)
	}
	return act("no timeline above ours is reserved: releasing the leader key to acquire it again with one",
		v.release(dcs.StateRunning))
}
