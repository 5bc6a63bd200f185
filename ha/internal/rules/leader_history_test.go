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

func TestHistoryIsNotWrittenFromFilesOfBeforeThePromotion(t *testing.T) {
	v := &state.View{}
	v.Self.Name, v.Local.Known = "a", true
	v.Store.Cluster.History = dcs.History{{Timeline: 1, LSN: 50, Leader: "b"}}
	v.Local.Obs = postgres.Observation{
		Postmaster: &postgres.Postmaster{}, SQL: &postgres.SQLFacts{Timeline: 3},
		Control: &postgres.Control{Timeline: 1, MinRecoveryTimeline: 2},
		Target:  &postgres.Lineage{Timeline: 2, History: postgres.History{{Parent: 1, LSN: 50}}},
	}
	if d := leaderHistory(time.Unix(1, 0), v); d.matched {
		t.Errorf("a takes the line of b: %+v", d.Do)
	}
}

func TestUnchangedHistoryIsNotBuiltAgain(t *testing.T) {
	for limit, lines := range map[int]int{0: 5000, 10: 10} {
		now, v := time.Unix(1, 0), &state.View{}
		v.Self.Name, v.Local.Known, v.Settings.MaxTimelinesHistory = "a", true, limit
		o := &v.Local.Obs
		o.Postmaster, o.Control, o.SQL = &postgres.Postmaster{}, &postgres.Control{}, &postgres.SQLFacts{}
		for parent := range postgres.Timeline(5000) {
			o.History = append(o.History, postgres.Switch{Parent: parent + 1, LSN: postgres.LSN(parent)})
		}
		write, _ := leaderHistory(now, v).Do[0].(state.WriteHistory)
		if h := write.History; len(h) != lines || h.Timeline() != 5001 {
			t.Fatalf("limit %d: it writes %d lines, up to timeline %d", limit, len(h), h.Timeline())
		}
		v.Store.Cluster.History = write.History
		if n := testing.AllocsPerRun(10, func() { leaderHistory(now, v) }); n != 0 {
			t.Errorf("limit %d: %v allocations in a pass", limit, n)
		}
	}
}
