package ha

import (
	"time"

	"github.com/tanist-ha/tanist/internal/document"
)

// Maintenance mode (safety section 9): while the dynamic configuration says pause: true, tanist promotes, starts and stops nothing by itself. People may, and the
// store may go away. No fence or watchdog is armed, so that the agents can be replaced. The rulebook knows which rules hold meanwhile; they do not ask.

// PauseView is maintenance mode as this node carries it out.
type PauseView struct {
	Read  time.Time `json:",omitzero"` // when it was read that it is requested; zero: it is not
	Since time.Time `json:",omitzero"` // since when it is in effect here; zero: it is not
	Ended time.Time `json:",omitzero"` // when it was read that it is over, after it was requested
}

// paused reports whether maintenance mode is in force. What an operator has ordered, and what was under way before, is carried out as at any other time.
func (v *View) paused() bool {
	switch {
	case v.Pause.Since.IsZero() || v.Handover != nil:
		return false
	case v.Order != nil:
		return !v.Shutdown.IsZero() && v.running() && v.Task == nil // the agent ends, and leaves a server that runs
	}
	return !v.namedHere()
}

// namedHere reports whether an operator asks for a hand-over to a named candidate, and this node is one of the two. Without the store it cannot be done, nor
// withdrawn: the server is left as it is.
func (v *View) namedHere() bool {
	f := v.Store.Cluster.Failover
	return f != nil && f.Candidate != "" && f.ScheduledAt == nil && f.Version != v.FailedRequest && (f.Candidate == v.Self.Name || v.leads()) &&
		v.Store.Problem == ""
}

// leadsPaused reports whether our server is the primary of a cluster in maintenance mode, as far as anybody has told: the store may be away for long.
func (v *View) leadsPaused() bool {
	l, last := v.Store.Cluster.Leader, v.Vacancy.LastName
	return v.paused() && v.primary() && (l == nil || l.Name == v.Self.Name) && (last == "" || last == v.Self.Name)
}

// lastLeaderStopped reports whether it is proven that who led last does not write: it has said so since, or has handed over in order.
func (v *View) lastLeaderStopped(now, since time.Time) bool {
	if v.Vacancy.Unseen {
		return v.handedToUs(now)
	}
	p := v.Peers[v.Vacancy.LastName]
	return v.Vacancy.Ended || v.Vacancy.LastName == v.Self.Name || v.handedToUs(now) || p.Answer.writesNoMore() && !p.AskedAt.Before(since)
}

// resumed is the dynamic configuration without maintenance mode.
func (v *View) resumed() WriteConfig {
	c := v.Store.Cluster.Config
	raw, _, _ := document.Patch(c.Raw, []byte(`{"pause":null,"tanist":{"pause_until":null}}`)) // it was read as an object
	return WriteConfig{Prev: c.Version, Raw: raw}
}
