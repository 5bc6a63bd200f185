package rules

import (
	"maps"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/ha/internal/settings"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// standbyWithCopy has a copy of the leader's slot cdc, which it advances itself.
func standbyWithCopy() (*state.View, *postgres.Slot) {
	v := standbyAmong(settings.Tags{}, taggedMember("b"))
	v.Store.Cluster.Status.Slots = map[string]uint64{"cdc": 200, state.CopiedSlotPrefix + "cdc": 7}
	v.Local.Obs.SQL.Slots = []postgres.Slot{{Name: "cdc", Named: true, RestartLSN: 100, Confirmed: 200}}
	return v, &v.Local.Obs.SQL.Slots[0]
}

func TestCopyFollowsTheFlagTwoPhase(t *testing.T) {
	for _, c := range []struct {
		version               int
		leader, ours, restart bool
	}{
		{150000, true, false, true}, {150000, true, true, false}, {150000, false, false, false},
		{180000, false, true, true}, {180000, false, false, false},
	} {
		leader := leaderWithSlot()
		sql := leader.Local.Obs.SQL
		sql.ServerVersion, sql.Slots = c.version, []postgres.Slot{{Name: "cdc", Confirmed: 200, TwoPhase: c.leader}}
		v, slot := standbyWithCopy()
		published := slotPositions(leader, false, nil)
		maps.Copy(published, v.Store.Cluster.Status.Slots)
		v.Store.Cluster.Status.Slots, slot.TwoPhase = published, c.ours
		if got := v.CopiesNeedingRestart(); (len(got) > 0) != c.restart {
			t.Errorf("%+v: to be copied: %v", c, got)
		}
	}
}

// The flag comes within seconds of the restart that has made the first copy.
func TestRestartForTheFlagDoesNotWait(t *testing.T) {
	v, _ := standbyWithCopy()
	sql := v.Local.Obs.SQL
	copies := sql.Slots
	v.Local.Obs.Control, sql.Slots = &postgres.Control{}, nil
	v.Configured.Copied = v.NewCopyAttempt(testTime)
	sql.Slots, v.Store.Cluster.Status.Slots["two_phase:cdc"] = copies, 1
	if next := v.NewCopyAttempt(testTime); next.Tries != 1 {
		t.Errorf("%+v follows %+v", next, v.Configured.Copied)
	}
}

func TestRestartThatHasHelpedIsForgotten(t *testing.T) {
	for _, hasCopy := range []bool{true, false} {
		v, _ := standbyWithCopy()
		v.Configured.Copied = state.CopyAttempt{For: "b: cdc", At: testTime.Add(-time.Hour), Tries: 1}
		if !hasCopy {
			v.Local.Obs.SQL.Slots = nil
		}
		after := state.Fold(testTime, *v, state.Observed{Sent: testTime, Observation: v.Local.Obs})
		if isForgotten := after.Configured.Copied.Tries == 0; isForgotten != hasCopy {
			t.Errorf("with a copy: %v; forgotten: %v", hasCopy, isForgotten)
		}
	}
}

func TestIdleSlotsOfAStandby(t *testing.T) {
	v, logical := standbyWithCopy()
	logical.Idle, v.Settings.Slots.TTL = true, time.Hour
	sql, status := v.Local.Obs.SQL, &v.Store.Cluster.Status
	status.RetainSlots, status.Slots["b"] = []string{"b"}, 100
	sql.Slots = append(sql.Slots,
		postgres.Slot{Name: "b", Physical: true, Ours: true, RestartLSN: 100, Idle: true},
		postgres.Slot{Name: "of_a_user", Physical: true, RestartLSN: 100, Idle: true})
	if got := v.SlotOrder(testTime).Advance; !maps.Equal(got, map[string]postgres.LSN{"cdc": 200, "b": 100}) {
		t.Errorf("kept alive: %v", got)
	}
	for i := range sql.Slots {
		sql.Slots[i].WALStatus = "lost"
	}
	if got := Member(v).TanistAils; got != "the replication slot of_a_user has lost WAL: its consumer must start over" {
		t.Errorf("after the timeout: %s", got)
	}
}
