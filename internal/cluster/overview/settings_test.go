package overview

import (
	"slices"
	"testing"

	"github.com/tanist-ha/tanist/ha"
)

func TestSettingsAgreeWithTheAgent(t *testing.T) {
	for _, raw := range []string{
		`{}`,
		`{"loop_wait": 3, "maximum_lag_on_failover": 50}`,
		`{"synchronous_mode": "qourum"}`,
		`{"synchronous_mode": "Quorum"}`,
		`{"synchronous_mode": "off"}`,
		`{"synchronous_mode": 1.0}`,
		`{"Synchronous_Mode": true, "PAUSE": true}`,
		`{"synchronous_mode": true, "standby_cluster": {"host": "a"}}`,
		`{"standby_cluster": {"host": false, "port": 0}}`,
		`{"pause": "yes"}`,
		`{"pause": 1.0}`,
		`{"tanist": {"paused_members": {"a": "on", "b": 1.0, "c": false, "d": 1}}}`,
	} {
		agent, err := ha.Merge(ha.DefaultSettings(), []byte(raw))
		if err != nil {
			t.Fatal(err)
		}
		got := SettingsOf(config(raw))
		if got.Paused != agent.Paused || got.Sync != agent.Sync || got.StandbyCluster != agent.StandbyCluster ||
			got.LoopWait != agent.LoopWait || got.MaximumLagOnFailover != agent.MaximumLagOnFailover ||
			!slices.Equal(got.PausedMembers, agent.PausedMembers) {
			t.Errorf("%s: got %+v, the agent reads %+v", raw, got, agent)
		}
	}
}
