package state

import "github.com/tanist-ha/tanist/postgres"

// IsFinishingShutdown reports whether the server has written its last checkpoint: no client is left, and none
// is let in. It sends the end of its log, and archives.
func (v *View) IsFinishingShutdown() bool {
	t := v.Task
	return t != nil && t.Task.Kind == postgres.TaskStop && t.Phase == postgres.PhaseShutDown
}
