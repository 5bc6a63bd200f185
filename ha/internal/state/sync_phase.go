package state

import (
	"time"

	"github.com/tanist-ha/tanist/postgres"
)

// SyncPhase is how far a change of synchronous_standby_names has come. A new value, or a new
// postmaster, begins at SyncReloading:
//
//	SyncUnmanaged -> SyncReloading -> SyncShown -> SyncInForce
//	                       ^               |            |  a primary shows another value
//	      /sync promises   |               v            v
//	      no copy any more +-- SyncRestored <-> SyncOverridden
type SyncPhase int

// The phases of a change.
const (
	SyncUnmanaged  SyncPhase = iota // the value is the user's
	SyncReloading                   // the server was given our value, and does not show it yet
	SyncShown                       // it shows the value, but some processes may still use the old one
	SyncInForce                     // every process uses it
	SyncOverridden                  // a primary used another value, so /sync may promise too much
	SyncRestored                    // it shows our value again, but /sync is not corrected yet
)

// SyncView is synchronous_standby_names as this node has set it on its server. Managed, Shown,
// InForce and Foreign are the released encoding of the [SyncPhase], which flight records hold.
type SyncView struct {
	Managed bool      `json:",omitempty"` // the value is ours; otherwise it is the user's
	Value   string    `json:",omitempty"` // the value that the server should have
	Told    time.Time `json:",omitzero"`  // when we chose it; zero if we only found it
	InForce bool      `json:",omitempty"` // each process of the server has read it
	// Of is the postmaster that the phase was observed in.
	Of      postgres.Postmaster `json:",omitzero"`
	Shown   bool                `json:",omitempty"` // the server shows the value
	Differs time.Time           `json:",omitzero"`  // since when it shows another value; zero if it does not
	Foreign bool                `json:",omitempty"` // a primary used another value
	// At is the WAL position when the value came into force or, until then, when it was first
	// shown.
	At      postgres.LSN `json:",omitempty"`
	AtLeast bool         `json:",omitempty"` // At is a lower bound: a restarted standby may not know its end
}

// SyncPhase is the phase of the present value of synchronous_standby_names.
func (v *View) SyncPhase() SyncPhase {
	switch s := &v.Sync; {
	case !s.Managed:
		return SyncUnmanaged
	case s.Foreign && s.Shown:
		return SyncRestored
	case s.Foreign:
		return SyncOverridden
	case s.InForce:
		return SyncInForce
	case s.Shown:
		return SyncShown
	}
	return SyncReloading
}

// IsApplying reports whether the server is on its way to using our value.
func (p SyncPhase) IsApplying() bool { return p == SyncReloading || p == SyncShown }

// WasOverridden reports whether /sync has to be corrected before our value counts again.
func (p SyncPhase) WasOverridden() bool { return p == SyncOverridden || p == SyncRestored }

// unconfirmed is the phase after the server has stopped showing our value.
func (p SyncPhase) unconfirmed() SyncPhase {
	switch {
	case p == SyncUnmanaged:
		return p
	case p.WasOverridden():
		return SyncOverridden
	}
	return SyncReloading
}

// setPhase sets the phase.
func (s *SyncView) setPhase(p SyncPhase) {
	s.Managed, s.InForce, s.Foreign = p != SyncUnmanaged, p == SyncInForce, p.WasOverridden()
	s.Shown = p == SyncShown || p == SyncInForce || p == SyncRestored
}
