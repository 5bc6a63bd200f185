package state

import "time"

// Maintenance mode (safety section 9): while the dynamic configuration says pause: true, tanist
// promotes, starts and stops nothing by itself. People may, and the store may go away. No fence or
// watchdog is armed, so that the agents can be replaced. The rulebook knows which rules hold
// meanwhile; they do not ask.

// PauseView is maintenance mode as this node carries it out.
type PauseView struct {
	Read  time.Time `json:",omitzero"` // when it was read that it is requested; zero: it is not
	Since time.Time `json:",omitzero"` // since when it is in effect here; zero: it is not
	Ended time.Time `json:",omitzero"` // when it was read that it is over, after it was requested
}

// IsPaused reports whether maintenance mode is in force. What an operator has ordered, and what was
// under way before, is carried out as at any other time.
func (v *View) IsPaused() bool {
	switch {
	case v.Pause.Since.IsZero() || v.Handover != nil:
		return false
	case v.Order != nil:
		return !v.Shutdown.IsZero() && v.IsRunning() && v.Task == nil // the agent ends, and leaves a server that runs
	}
	return !namedHere(v)
}

// namedHere reports whether an operator asks for a hand-over to a named candidate, and this node is
// one of the two. Without the store it cannot be done, nor withdrawn: the server is left as it is.
func namedHere(v *View) bool {
	f := v.Store.Cluster.Failover
	return f != nil && f.Candidate != "" && f.ScheduledAt == nil && f.Version != v.FailedRequest && (f.Candidate == v.Self.Name || v.Leads()) &&
		v.Store.Problem == ""
}
