package rules

import (
	"testing"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// b was promoted and lost at once, and a was then promoted at the same position. The name in the
// line is evidence that a member has had the next timeline (safety 19.1).
func TestHistoryNamesTheLeaderAfterTwoPromotionsAtOnePosition(t *testing.T) {
	v := &state.View{}
	v.Self.Name = "a"
	v.Store.Cluster.History = dcs.History{{Timeline: 1, LSN: 50, Leader: "c"}, {Timeline: 2, LSN: 90, Leader: "b"}}
	switches := postgres.History{{Parent: 1, LSN: 50}, {Parent: 2, LSN: 90}}
	if listsSwitches(v.Store.Cluster.History, switches, "a") {
		t.Error("the line of b counts as up to date")
	}
	h := timelineHistory(time.Unix(1, 0), v, switches)
	if h[0].Leader != "c" || h[1].Leader != "a" || !listsSwitches(h, switches, "a") {
		t.Errorf("a writes %+v", h)
	}
}
