package rules

import (
	"testing"
	"time"

	"github.com/tanist-ha/tanist/ha/internal/settings"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// TestStandbyLeaderSettings checks that a member that starts or stops leading a standby cluster
// gets the settings of its new role, and gets them again after a failure.
func TestStandbyLeaderSettings(t *testing.T) {
	now := time.Unix(1e9, 0)
	v := &state.View{
		Settings: settings.Settings{StandbyCluster: true, Standby: settings.StandbySettings{ApplyDelay: "1h"}},
	}
	v.Settings.Postgres.Roles = map[string]postgres.RoleSettings{
		"replica": {HBA: []string{"r"}}, "standby_leader": {HBA: []string{"l"}},
	}
	v.Configured.Version, v.Configured.Sent, v.Configured.Done = 1, 1, 1
	given := func() (hba, delay string) {
		t.Helper()
		verdict := pulseConfigure(now, v)
		if len(verdict.Do) == 0 {
			return "", ""
		}
		c := verdict.Do[0].(state.Configure)
		v.Apply(now, state.Begun{ID: 1, Sent: now, Action: c})
		return c.Settings.As("replica").HBA[0], c.Settings.RecoveryConf["recovery_min_apply_delay"]
	}
	if hba, _ := given(); hba != "" {
		t.Errorf("a standby that knows its settings is given %s", hba)
	}
	v.Lease.State = state.LeaseHeld
	if hba, delay := given(); hba != "l" || delay != "1h" {
		t.Errorf("the new leader is given %q, %q", hba, delay)
	}
	v.Apply(now, state.Configured{ID: 1, Fault: &state.Fault{Text: "x"}})
	if hba, _ := given(); hba != "l" {
		t.Errorf("after a failure it is given %q", hba)
	}
	v.Apply(now, state.Configured{ID: 1})
	if hba, _ := given(); hba != "" {
		t.Errorf("a leader that knows its settings is given %s", hba)
	}
	v.Lease.State = state.LeaseNone
	if hba, delay := given(); hba != "r" || delay != "" {
		t.Errorf("who leads no more is given %q, %q", hba, delay)
	}
}

// TestRewindFindsTheArchiveOfReplicas checks that the cluster's own restore_command may be in
// parameters_replica.
func TestRewindFindsTheArchiveOfReplicas(t *testing.T) {
	v := &state.View{
		Settings: settings.Settings{
			StandbyCluster: true,
			Standby:        settings.StandbySettings{Host: "far", RestoreCommand: "theirs"},
		},
	}
	v.Settings.Postgres.Roles = map[string]postgres.RoleSettings{
		"replica": {RecoveryConf: map[string]string{"restore_command": "ours"}},
	}
	if got := rewindTask(v).OwnArchive; got != "ours" {
		t.Errorf("the rewind reads %q first", got)
	}
}

// The standby leader keeps its key, so no election gives the event its cause and its time.
func TestPromotionOfClusterIsAnEvent(t *testing.T) {
	election := state.Succession{Cause: "the cluster was founded", Asked: testTime.Add(-time.Hour)}
	for _, before := range []state.Succession{{}, election} {
		v := &state.View{Settings: settings.Settings{StandbyCluster: true}, Succession: before}
		v.Lease.State, v.Local.Obs.SQL = state.LeaseHeld, &postgres.SQLFacts{InRecovery: true}
		state.FoldSettings(testTime, v, settings.DefaultSettings())
		e := leaderChangeEvent(testTime.Add(time.Second), v)
		if e.Cause != "the standby cluster was promoted" || e.Promoted != time.Second {
			t.Errorf("after %+v: %+v", before, e)
		}
	}
}
