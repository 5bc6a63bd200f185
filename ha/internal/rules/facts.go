package rules

import (
	"time"

	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// settled reports whether the server was looked at since something happened to it.
func settled(v *state.View) bool { return !v.Local.Sent.Before(v.Local.Disturbed) }

// unanswered says why SQL tells nothing of a server that runs.
func unanswered(v *state.View) string {
	switch o := &v.Local.Obs; {
	case o.Refused:
		return "the server rejects the agent's connections: " + o.SQLError
	case o.Accepting == postgres.AcceptingStarting:
		return "the server is starting up or shutting down: " + o.SQLError
	default:
		return "the server does not answer: " + o.SQLError
	}
}

// Accepting reports whether ordinary clients are known to be able to write (safety section 12).
func Accepting(v *state.View) bool {
	if t := v.Task; t != nil && (t.Task.Kind == postgres.TaskPromote || (t.Task.Kind == postgres.TaskStop && (!t.Task.Checkpoint || t.Phase != ""))) {
		return false // a stop that checkpoints first serves clients until it signals
	}
	return v.IsPrimary() && !v.IsClosedToClients() && !v.Local.Obs.Held && settled(v) && v.Local.Obs.Accepting == postgres.AcceptingYes
}

// grace ends the time in which a server that was found writable, at the start of the agent, must
// get authority or stop.
func grace(v *state.View) time.Time {
	return state.NewBudget(state.Authority{Sent: v.Self.Started, TTL: v.Settings.TTL}, v.Settings.LoopWait).Rule
}
