package rules

import (
	"slices"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// unrecordedPromotion returns the timeline that the promotion of a standby cluster began in our
// WAL, if we have diverged with it, and the store knows neither it nor a later one; otherwise 0.
// Such a promotion skips timelines, which one by hand does not.
func unrecordedPromotion(v *state.View) postgres.Timeline {
	if _, diverged := hasDiverged(v); !diverged || !v.Settings.StandbyCluster {
		return 0
	}
	own, _, _ := postgres.StandingOf(v.Local.Obs)
	next := own.Position.Timeline
	for _, s := range slices.Backward(own.History) {
		inStore := func(l dcs.HistoryLine) bool { return l.Timeline == uint32(s.Parent) && l.LSN == uint64(s.LSN) }
		point, inSource := v.Rejoin.Lineage.History.SwitchPoint(s.Parent)
		switch {
		case inSource && point == s.LSN, slices.ContainsFunc(v.Store.Cluster.History, inStore),
			lastPrimarysTimeline(&v.Store.Cluster) >= next:
			return 0
		case next > s.Parent+minTimelineGap:
			return next
		}
		next = s.Parent
	}
	return 0
}

// lastPrimarysTimeline is that of the last change of leader, or 0. Only primaries record one. A
// failover may have left our branch, which /history then lacks.
func lastPrimarysTimeline(c *dcs.Cluster) postgres.Timeline {
	if len(c.Events) == 0 {
		return 0
	}
	return postgres.Timeline(c.Events[len(c.Events)-1].Timeline)
}
