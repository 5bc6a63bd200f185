package rules

import (
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// Changing reports whether a task is under way that changes what callbacks tell.
func Changing(v *state.View) bool {
	return v.Task != nil && v.Task.Task.Kind != postgres.TaskCheckpoint && v.Task.Task.Kind != postgres.TaskLineage &&
		!state.TouchesOnlyConnections(v.Task.Task.Kind)
}
