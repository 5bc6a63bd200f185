package takeover

import (
	"slices"

	"github.com/tanist-ha/tanist/dcs"
)

// LastLeader returns the current or most recent leader, or "" if it is unknown.
func LastLeader(c dcs.Cluster) string {
	if c.Leader != nil && c.Leader.Name != "" {
		return c.Leader.Name
	}
	var last dcs.HistoryLine
	if n := len(c.History); n > 0 {
		last = c.History[n-1]
	}
	// The history lacks the first leader and the leaders of a standby cluster. The events lack
	// leaders run by Patroni.
	if n := len(c.Events); n > 0 && c.Events[n-1].Timeline > last.Timeline {
		return c.Events[n-1].Leader
	}
	return last.Leader
}

// PromotedByHand names a member of a standby cluster whose server was promoted in maintenance
// mode, or returns "". The end of that mode would rewind its rows.
func PromotedByHand(c dcs.Cluster) string {
	for _, m := range c.Members {
		if m.Data.Role == dcs.RolePrimary && m.Data.State == dcs.StateRunning && !awaitsDemotion(c, m) {
			return m.Name
		}
	}
	return ""
}

// awaitsDemotion reports whether the primary m has led since before its cluster became a standby
// cluster. The keys then know its timeline: a standby cluster records no promotion.
func awaitsDemotion(c dcs.Cluster, m dcs.Member) bool {
	t := m.Data.Timeline
	hasEvent := slices.ContainsFunc(c.Events, func(e dcs.Event) bool { return e.Leader == m.Name && e.Timeline == t })
	hasLine := len(c.History) > 0 && c.History[len(c.History)-1].Timeline+1 == t
	return m.Name == LastLeader(c) && (t == 1 || hasEvent || hasLine)
}
