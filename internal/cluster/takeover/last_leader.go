package takeover

import (
	"slices"

	"github.com/tanist-ha/tanist/dcs"
)

// LastLeader returns the current or most recent leader, or "" if it is unknown.
//
// No key names all leaders. The history lacks the first one and those of a standby cluster, the
// events lack those of maintenance mode, and only the history has those that Patroni has run. A
// line of the history has the timeline that ended. That may be older than the timeline of an
// earlier leader, so an event is trusted over it only if no later timeline has been reserved.
func LastLeader(c dcs.Cluster) string {
	if c.Leader != nil && c.Leader.Name != "" {
		return c.Leader.Name
	}
	var line dcs.HistoryLine
	if n := len(c.History); n > 0 {
		line = c.History[n-1]
	}
	var event dcs.Event
	if n := len(c.Events); n > 0 {
		event = c.Events[n-1]
	}
	switch status, reserved := c.Status, c.Reserved.Timeline; {
	case status.Leader != "" && (status.Timeline == reserved && reserved > line.Timeline || IsReservationUnused(c)):
		return status.Leader
	case event.Timeline > line.Timeline && (line.Leader == "" || event.Timeline >= reserved):
		return event.Leader
	}
	return line.Leader
}

// HasUnnamedLeader reports whether a member may have been promoted without leaving its name in a
// key. It reserves its timeline when it takes the leader key, but writes /status only as a primary.
func HasUnnamedLeader(c dcs.Cluster) bool {
	hasEvent := len(c.Events) > 0 && c.Events[len(c.Events)-1].Timeline >= c.Reserved.Timeline
	return c.Leader == nil && c.Status.Leader != "" && c.Status.Timeline < c.Reserved.Timeline &&
		!hasEvent && !IsReservationUnused(c)
}

// IsReservationUnused reports whether the last holder of the leader key has released it unpromoted.
func IsReservationUnused(c dcs.Cluster) bool {
	return c.Status.UnusedReservation != 0 && c.Status.UnusedReservation == c.Reserved.Version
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
