package rules

import (
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// preparePromotion is the next step before a promotion. It passes when only the fence is left.
func preparePromotion(now time.Time, v *state.View) Verdict {
	if d := renewFirst(now, v); d.matched {
		return d
	}
	if abandonsPublishedWAL(now, v) && v.Lease.Auth.Sent.Before(v.Lease.Since) {
		return act("the failover discards WAL of the last leader: publishing our position first", renewAction(now, v))
	}
	if !v.Settings.Sync.On() && v.ShowsPlaceholder() && (!v.Sync.Managed || v.Sync.Value != "") {
		return act("synchronous mode has ended: clearing synchronous_standby_names", state.SetSyncNames{Managed: true})
	}
	if why, end := whySyncNotReady(v), syncPreparationDeadline(now, v); why != "" {
		if !v.Before(now, end) {
			return act(why+": releasing the leader key so that another member can try", Release(v, dcs.StateRunning))
		}
		return wait("%s: the promotion waits for that", why).until(end)
	}
	if reservedTimeline(v) <= max(localNewestTimeline(v), v.Lease.Spent) {
		return reserveTimeline(now, v)
	}
	return pass("the promotion is prepared")
}

// reservedTimeline is the timeline that the store keeps for our promotion.
func reservedTimeline(v *state.View) postgres.Timeline {
	return max(v.Lease.Timeline, postgres.Timeline(v.Store.Cluster.Reserved.Timeline))
}

// walEndForPromotion is where our WAL ends, for the check of history files before a promotion, or
// zero if that is unknown. With a lower bound, the check would remove the history of a timeline
// that is yet to be replayed.
func walEndForPromotion(v *state.View) postgres.LSN {
	s := v.Local.Obs.SQL
	if s == nil || s.LowerBound && s.Received == 0 {
		return 0
	}
	return s.Position().LSN
}

// reserveTimeline reserves a timeline for a promotion that has none (C9).
//
// The remote primary may have reached the timeline that a standby leader reserved, if the store did
// not answer remote.reserve. When its cluster is promoted, the leader then reserves another one
// with a renewal. An election could choose a different member than the one that the other site
// streams from. A leader whose server ran as a standby during an outage of the store also reserves
// a timeline this way.
func reserveTimeline(now time.Time, v *state.View) Verdict {
	switch {
	case v.Store.Urgent:
		return act("checking whether a timeline is reserved for the promotion", state.LoadCluster{})
	case v.Lease.Reserves > 0 && !v.StoreChanged():
		r := renewAction(now, v)
		r.Request.Timeline = uint32(nextTimeline(v))
		return act("reserving a timeline for the promotion", r)
	}
	return act("no timeline above ours is reserved: releasing the leader key, to acquire it again with a reservation",
		Release(v, dcs.StateRunning))
}

// armFence gives the fence the end of our authority, before anything may write.
func armFence(now time.Time, v *state.View) Verdict {
	if d := renewFirst(now, v); d.matched {
		return d
	}
	return act("arming the fence before the server can accept writes", state.ArmFence{Order: fenceOrder(now, v)})
}

// openToClients opens our closed server to clients.
func openToClients(now time.Time, v *state.View) Verdict {
	if d := renewFirst(now, v); d.matched {
		return d
	}
	return act("the leader key is ours: letting the server accept client connections",
		state.RunTask{Task: postgres.Task{Kind: postgres.TaskOpen}, Why: state.WhyFound})
}
