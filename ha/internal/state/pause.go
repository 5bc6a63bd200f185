package state

import (
	"time"

	"github.com/tanist-ha/tanist/dcs"
)

// Maintenance mode (safety section 9): while the dynamic configuration says pause: true, tanist
// promotes, starts and stops nothing by itself. Operators may, and the store may be down. No fence
// or watchdog is armed, so that the agents can be replaced. The rulebook knows which rules apply
// meanwhile, so a rule need not check.

// PauseView is maintenance mode as this node carries it out.
type PauseView struct {
	Read  time.Time `json:",omitzero"` // when a read first showed the request; zero if there is none
	Since time.Time `json:",omitzero"` // since when it is in effect here; zero if it is not
	Ended time.Time `json:",omitzero"` // when a read showed that the request was withdrawn

	Internal PauseInternal `json:",omitzero"`
}

// PauseInternal is the part of [PauseView] that is not API.
type PauseInternal struct {
	Lost LostPause `json:",omitzero"`
	// ConfigSent is when this node last sent a write of /config in maintenance mode. Such a write
	// may have ended the mode.
	ConfigSent time.Time `json:",omitzero"`
}

// LostPause says that the store was restored in maintenance mode. That ends the mode unchecked, or
// lets the check ask an earlier leader, so the last one may have no guard (safety 9.4). It is zero
// if that is not so, or once the restored store has had a leader.
type LostPause struct {
	Leader string      // who led last in maintenance mode; empty if we did not know
	Read   dcs.Version // of the restored store when it was first read
	Since  time.Time   `json:",omitzero"` // the time of that read
}

// HasLostPause reports whether the store was restored in maintenance mode, and has had no leader
// since.
func (v *View) HasLostPause() bool { return !v.Pause.Internal.Lost.Since.IsZero() }

// IsPaused reports whether maintenance mode is in force. What an operator has ordered, and what was
// in progress before, is carried out as at any other time.
func (v *View) IsPaused() bool {
	switch {
	case v.Pause.Since.IsZero() || v.Handover != nil:
		return false
	case v.Order != nil:
		return !v.Shutdown.IsZero() && v.IsRunning() && v.Task == nil // the agent ends, and leaves a server that runs
	}
	return !isPartyToNamedHandover(v)
}

// isPartyToNamedHandover reports whether an operator requests a hand-over to a named candidate, and
// this node is the leader or the candidate. Without the store the request can be neither carried
// out nor withdrawn, so the server is left as it is.
func isPartyToNamedHandover(v *View) bool {
	f := v.Store.Cluster.Failover
	return f != nil && f.Candidate != "" && f.ScheduledAt == nil && f.Version != v.FailedRequest &&
		(f.Candidate == v.Self.Name || v.Leads()) && v.Store.Problem == ""
}
