package rules

import "github.com/tanist-ha/tanist/ha/internal/state"

// observedBeforeTask reports whether the last observation is older than the end of the last task,
// which may have changed the server.
func observedBeforeTask(v *state.View) bool {
	return v.LastTask != nil && v.Local.Sent.Before(v.LastTask.At)
}

// guarded reports whether the last leader has a guard: as it has said itself, or as it may have, if
// it is not known who that was.
func guarded(l *state.Vacancy) bool {
	if l.Last == nil {
		return l.LastName == ""
	}
	return l.Last.Data.Tanist != "" && !l.Last.Data.TanistUnfenced
}
