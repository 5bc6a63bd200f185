package rules

import (
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/state"
)

// One clock measures how long clients have had no primary, whatever the cause. It keeps running
// through elections, failed promotions and restarts, so no wait needs a report of its own. No
// decision depends on it.

// UnwritableSince is the new value of View.Internal.Unwritable after a change of the view at now.
func UnwritableSince(now time.Time, v *state.View) time.Time {
	switch {
	case !expectsWrites(v) || knowsWritablePrimary(now, v):
		return time.Time{}
	case v.Internal.Unwritable.IsZero():
		return now
	}
	return v.Internal.Unwritable
}

// expectsWrites reports whether the agents have to provide a primary. Of a standby cluster only a
// leader is expected: without one it gets no WAL.
func expectsWrites(v *state.View) bool {
	isBootstrapped := v.SystemID() != "" || v.HasData() && !v.IsClosedToClients()
	return isBootstrapped && !v.Settings.Paused && (!v.Settings.StandbyCluster || v.IsVacant())
}

// knowsWritablePrimary reports whether, as far as this node knows, a new client could write
// somewhere.
func knowsWritablePrimary(now time.Time, v *state.View) bool {
	switch {
	case IsAcceptingWrites(v):
		return v.NewSessionsProblem() == nil
	case v.Leads():
		return false
	case v.Before(now, v.Failsafe.Promise.Until):
		return true // a leader asks to be accepted only while it may write
	case !v.Store.Known || v.Store.Problem != "":
		// Our upstream is a primary, or a standby that keeps this clock too.
		return v.IsStandby() && v.Local.NotStreaming.IsZero()
	}
	m := v.LeaderMember()
	if m != nil && m.Name == v.Self.Name && m.Data.APIURL == v.Self.APIURL {
		return false // our keys from before a crash describe a server that we know better
	}
	return state.RunsAsPrimary(m) && m.Data.State == dcs.StateRunning && m.Data.Role != dcs.RolePromoted
}
