package rules

import (
	"strings"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/ha/internal/settings"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// Patroni neither copies nor advances a failover slot, and says nothing about it.
func TestFailoverSlotBesidePatroni(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*state.View)
		warns  bool
	}{
		"beside Patroni":   {func(*state.View) {}, true},
		"only tanist":      {func(v *state.View) { v.Mixed = false }, false},
		"without the flag": {func(v *state.View) { v.Local.Obs.SQL.Slots[0].Failover = false }, false},
		"not in slots":     {func(v *state.View) { v.Settings.Slots.Permanent = nil }, false},
		"the user has turned the synchronization on": {func(v *state.View) {
			v.Settings.Postgres.Parameters = map[string]string{"sync_replication_slots": "on"}
		}, false},
	} {
		v := leaderWithSlot()
		v.Mixed, v.Local.Obs.SQL.Slots = true, []postgres.Slot{{Name: "cdc", Failover: true, Confirmed: 200}}
		c.change(v)
		if got := Member(v).TanistSlots; strings.Contains(got, "Patroni") != c.warns {
			t.Errorf("%s: list says %q", name, got)
		}
	}
}

// A cascading standby's copy has the flags that the slot had when it was copied.
func TestCopyLosesTheFailoverFlag(t *testing.T) {
	v := standbyAmong(settings.Tags{ReplicateFrom: "b"}, tagged("b"))
	v.Local.Obs.SQL.Slots = []postgres.Slot{{Name: "cdc", Named: true, Failover: true, Confirmed: 200}}
	if got := v.CopiesNeedingRestart(); len(got) != 0 {
		t.Errorf("it copies %v again, although the flags agree", got)
	}
	v.Store.Cluster.Status.Slots = map[string]uint64{"cdc": 200, state.CopiedSlotPrefix + "cdc": 7}
	if got := state.JoinNames(v.CopiesNeedingRestart()); got != "cdc" {
		t.Errorf("the leader's slot has lost the flag, and the standby copies %q", got)
	}
}

// A standby that may not lead keeps WAL for an absent member only if that one streamed from it.
func TestAbsentMembersOfAStandbyThatNeverLeads(t *testing.T) {
	for never, want := range map[bool]string{false: "", true: "gone"} {
		v := standbyAmong(settings.Tags{NoFailover: never})
		v.Settings.Slots = settings.SlotSettings{TTL: time.Hour}
		v.AbsentSlots = map[string]state.AbsentSlot{"gone": {Since: someTime}, "follower": {Since: someTime, From: "a"}}
		v.Local.Obs.SQL.Slots = []postgres.Slot{
			{Name: "gone", Physical: true, RestartLSN: 100}, {Name: "follower", Physical: true, RestartLSN: 100},
		}
		if got := state.JoinNames(v.SlotOrder(someTime).Drop); got != want {
			t.Errorf("nofailover is %v: it drops %q, want %q", never, got, want)
		}
	}
}
