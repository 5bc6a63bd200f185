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

// The tag makes the agent drop its copies, which says nothing against the restart that made them.
func TestRestartIsForgottenWhenNoCopiesAreWanted(t *testing.T) {
	for _, isTagged := range []bool{true, false} {
		v, _ := standbyWithCopy()
		v.Configured.Copied = state.CopyAttempt{For: "b: cdc", At: testTime, Tries: 1}
		v.Settings.TTL, v.Settings.Tags.NoFailover = time.Minute, isTagged
		after := state.Fold(testTime, *v, state.Observed{Sent: testTime, Observation: v.Local.Obs})
		if isForgotten := after.Configured.Copied.Tries == 0; isForgotten != isTagged {
			t.Errorf("with nofailover: %v; forgotten: %v", isTagged, isForgotten)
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

func TestRestartForAnIdleFailoverSlot(t *testing.T) {
	for name, c := range map[string]struct {
		pending            []string
		position, replayed uint64
		loops              time.Duration
		restart            bool
	}{
		"the consumer is idle":       {[]string{"cdc"}, 200, 300, 3, true},
		"it may be about to confirm": {[]string{"cdc"}, 200, 300, 2, false},
		"it advances":                {[]string{"cdc"}, 250, 300, 3, false},
		"PostgreSQL has not tried":   {nil, 200, 300, 3, false},
		"the standby is behind":      {[]string{"cdc"}, 200, 150, 3, false},
	} {
		v := standbyAmong(settings.Tags{}, taggedMember("b"))
		v.Settings.LoopWait = 10 * time.Second
		v.Store.Cluster.Status.Slots = map[string]uint64{"cdc": 200, state.SyncedSlotPrefix + "cdc": 7}
		v.Local.Obs.SQL.PendingCopies, v.Local.Obs.SQL.Replayed = c.pending, postgres.LSN(c.replayed)
		observe := func(at time.Time, o postgres.Observation) {
			*v = state.Fold(at, *v, state.Observed{Sent: at, Observation: o})
		}
		observe(testTime, v.Local.Obs)
		v.Store.Cluster.Status.Slots["cdc"] = c.position
		later := testTime.Add(c.loops * v.Settings.LoopWait)
		observe(later, v.Local.Obs)
		if got := v.CopiesNeedingRestart(); (len(got) > 0) != c.restart {
			t.Errorf("%s: to be copied: %v", name, got)
		}
		observe(later, postgres.Observation{DataDir: postgres.DataDirReady})
		if got := standbyStart(v, "").Task.CopySynced; (len(got) > 0) != c.restart {
			t.Errorf("%s: the next start copies %v", name, got)
		}
	}
}

// A demoted primary with a failover slot may serve reads only if it was not holding consumers back.
//
//evidence:consumers
func TestConsumersAheadOfAllStandbys(t *testing.T) {
	v := leaderWithSlot()
	observe := func(isListEmpty, want bool) {
		t.Helper()
		v.Local.Obs.SQL.NoStandbySlots = isListEmpty
		*v = state.Fold(testTime, *v, state.Observed{Sent: testTime, Observation: v.Local.Obs})
		if got := v.Local.Internal.ConsumersAhead; got != want {
			t.Errorf("the list is empty: %t; consumers are ahead: %t", isListEmpty, got)
		}
	}
	observe(false, false)
	observe(true, true)
	*v = state.Fold(testTime, *v, state.Begun{Action: state.Configure{Settings: postgres.Settings{StandbySlots: "b"}}})
	if v.Local.Internal.ConsumersAhead {
		t.Error("a list that is on its way to the server does not count")
	}
	observe(true, false)
}
