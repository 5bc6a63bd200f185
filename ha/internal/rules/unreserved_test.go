package rules

import (
	"testing"

	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// A server that was promoted by hand, and has crashed before its first checkpoint, has used a
// timeline.
func TestUnreservedTimelineBeforeACheckpoint(t *testing.T) {
	var v state.View
	v.Store.Cluster.Reserved.Timeline = 9
	v.Local.Obs.Control = &postgres.Control{Timeline: 9, MinRecoveryTimeline: 10}
	if got := unreservedTimeline(&v); got != 10 {
		t.Errorf("the member key names timeline %d, want 10", got)
	}
}
