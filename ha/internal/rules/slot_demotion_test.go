package rules

import (
	"slices"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/ha/internal/settings"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// demotedLeader is the view of a standby leader that still has the slot of the other cluster.
func demotedLeader() *state.View {
	v, slot := leaderAmong(), postgres.NamedSlot{Name: "robin"}
	v.Settings.StandbyCluster = true
	v.Settings.Standby.Host, v.Settings.Standby.Port = "r1,r2", 5432
	v.Settings.Slots.Permanent = []settings.PermanentSlot{{NamedSlot: slot, ClusterType: "primary"}}
	v.Local.Obs.SQL = &postgres.SQLFacts{InRecovery: true, Replayed: 1000, Slots: []postgres.Slot{
		{Name: slot.Name, Physical: true, Named: true, RestartLSN: 100, WALStatus: "extended"},
	}}
	return v
}

func TestSlotOfTheOtherClusterAfterADemotion(t *testing.T) {
	streams := func(host string, end postgres.LSN) func(*state.View) {
		return func(v *state.View) {
			v.Local.Obs.SQL.Receiver = &postgres.Receiver{Status: "streaming", Host: host, Port: 5432}
			v.Local.Obs.SQL.LatestEnd = end
		}
	}
	follows := func(slots map[string]uint64) func(*state.View) {
		return func(v *state.View) {
			v.Lease, v.Store.Cluster.Leader.Name, v.Store.Cluster.Status.Slots = state.Lease{}, "b", slots
		}
	}
	for _, c := range []struct {
		name   string
		change func(*state.View)
		kept   bool
	}{
		{"still a primary", func(v *state.View) { v.Local.Obs.SQL.InRecovery = false }, true},
		{"no stream", func(*state.View) {}, true},
		{"the source lacks WAL", streams("r2", 999), true},
		{"a stream from the previous leader", streams("b", 1000), true},
		{"the source has all WAL", streams("r2", 1000), false},
		{"the leader has the slot", follows(leaderStatus(testTime, demotedLeader()).Slots), true},
		{"the leader has dropped it", follows(nil), false},
		{"only an archive", func(v *state.View) { v.Settings.Standby.Host = "" }, false},
		{"removed from slots", func(v *state.View) { v.Settings.Slots.Permanent = nil }, false},
		{"use_slots is off", func(v *state.View) { v.Settings.Postgres.UseSlots = false }, false},
	} {
		v := demotedLeader()
		c.change(v)
		if a := v.SlotOrder(testTime); slices.Contains(a.Drop, "robin") == c.kept || len(a.Named) > 0 {
			t.Errorf("%s: the order is %+v", c.name, a)
		}
	}
}

func TestSlotKeptAfterADemotionIsReported(t *testing.T) {
	got := slotSentences(demotedLeader(), finding.SlotKeepsWAL)
	if len(got) != 1 || !strings.Contains(got[0], "after a demotion") {
		t.Errorf("the finding is %q", got)
	}
}

func TestStandbyLeaderIsNotToldToReinit(t *testing.T) {
	v := demotedLeader()
	v.Rejoin.Gone = 1000
	if got := followStuck(testTime, v).Text; !strings.Contains(got, "docs/standby-cluster.md") {
		t.Errorf("the advice is %q", got)
	}
}
