package rules

import (
	"time"

	"github.com/tanist-ha/tanist/ha/internal/state"
)

// Notices is everything that an operator should know.
func Notices(now time.Time, v *state.View) []string {
	n := append(SettingsNotices(v), watchdogNotices(now, v)...)
	n = append(n, PauseNotices(now, v)...)
	n = append(n, slotNotices(v)...)
	if !v.Settings.Sync.Demand { // else they are among those of the settings, which are logged
		n = append(n, syncNotices(v)...)
	}
	n = append(n, v.Store.Cluster.Problems...)
	if v.Self.ConnURL == "" {
		n = append(n, "this node publishes no ConnURL: no other member can clone its server or stream from it")
	}
	if v.Self.APIURL == "" {
		n = append(n, "this node publishes no APIURL: the other members treat it as dead in an election")
	}
	if v.StoreChanged() {
		n = append(n, v.Changed.Why+"; that store has no leader yet")
	}
	n = append(n, v.Local.Obs.LeftOut...)
	if v.Local.Obs.Problem != "" {
		n = append(n, v.Local.Obs.Problem)
	}
	if why := v.Local.Obs.LockedOut; why != "" {
		// as tanistctl says it, so that it shows once
		n = append(n, "the server of "+v.Self.Name+" rejects its agent's connections: "+why)
	}
	n = append(n, AilNotices(v)...)
	n = append(n, StandbyNotices(v)...)
	if p := unarchived(v); p != "" {
		n = append(n, "WAL of "+v.Self.Name+" was not archived: "+p) // as tanistctl says it, so that it shows once
	}
	if j := v.ClockJump; !j.At.IsZero() {
		n = append(n, j.String())
	}
	if v.Configured.Problem != "" {
		n = append(n, "the settings could not be applied to the server: "+v.Configured.Problem)
	}
	return n
}
