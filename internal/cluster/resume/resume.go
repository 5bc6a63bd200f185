// Package resume decides whether maintenance mode may end (safety 9.4). tanistctl and the
// simulator's operator both ask it, so that the simulator tests the check that people rely on.
package resume

import (
	"fmt"
	"slices"

	"github.com/tanist-ha/tanist/dcs"
)

// Check returns why ending maintenance mode now could give the cluster two primaries, or nil.
func Check(c dcs.Cluster) error {
	last := LastLeader(c)
	if hasConfirmedPause(c, last) {
		return nil
	}
	who := last + ", the last leader,"
	if last == "" {
		who = "there is no leader, and the last leader"
	}
	return fmt.Errorf("%s has not confirmed the pause: "+
		"its server may still accept writes when another member takes its place", who)
}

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

// hasConfirmedPause reports whether a member's key shows that it honours the pause.
func hasConfirmedPause(c dcs.Cluster, name string) bool {
	return slices.ContainsFunc(c.Members, func(m dcs.Member) bool { return m.Name == name && m.Data.Pause })
}
