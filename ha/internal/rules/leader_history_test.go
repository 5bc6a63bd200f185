package rules

import (
	"testing"
	"time"

	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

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
