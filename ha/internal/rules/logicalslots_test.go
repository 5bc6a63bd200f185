package rules

import (
	"testing"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/settings"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// TestSlotOfAFormerPrimary: a logical slot goes only when it cannot be the one that its consumer
// needs.
func TestSlotOfAFormerPrimary(t *testing.T) {
	named := func(v *state.View) {
		v.Local.Obs.SQL.Slots[0].Named = true
		v.Settings.Slots.Permanent = []settings.PermanentSlot{{NamedSlot: postgres.NamedSlot{Name: "app", Database: "db", Plugin: "pgoutput"}}}
	}
	for name, c := range map[string]struct {
		change        func(*state.View)
		dropped, told bool
	}{
		"read on at the leader":    {func(*state.View) {}, true, false},
		"not read since":           {func(v *state.View) { v.Store.Cluster.Status.Slots["app"] = 10 }, false, true},
		"the leader lacks it":      {func(v *state.View) { v.Store.Cluster.Status.Slots = nil }, false, false},
		"no failover slot":         {func(v *state.View) { v.Local.Obs.SQL.Slots[0].Failover = false }, false, false},
		"ignore_slots":             {func(v *state.View) { v.Settings.Slots.Ignore = []settings.SlotMatcher{{Name: "app"}} }, false, true},
		"nobody leads":             {func(v *state.View) { v.Store.Cluster.Leader = nil }, false, false},
		"configured":               {named, true, false},
		"configured, nobody leads": {func(v *state.View) { named(v); v.Store.Cluster.Leader = nil }, false, false},
	} {
		v := &state.View{Self: state.Self{Name: "a"}}
		v.Settings.Postgres.UseSlots, v.Store.Known = true, true
		v.Store.Cluster = dcs.Cluster{Leader: &dcs.Leader{Name: "b"}, Config: &dcs.Config{}, Status: dcs.Status{Slots: map[string]uint64{"app": 20}}}
		v.Local.Obs.SQL = &postgres.SQLFacts{InRecovery: true, ServerVersion: state.SlotSyncVersion, Receiver: &postgres.Receiver{Status: "streaming"},
			Slots: []postgres.Slot{{Name: "app", Failover: true, Confirmed: 10}}}
		c.change(v)
		if drop, told := v.SlotOrder(time.Unix(1e9, 0)).Drop, driftNotices(v); len(drop) > 0 != c.dropped || len(told) > 0 != c.told {
			t.Errorf("%s: dropped %q, notices %q", name, drop, told)
		}
	}
}
