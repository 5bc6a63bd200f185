package overview

import (
	"slices"
	"testing"

	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/ha/synchronous"
)

func TestModeAgreesWithTheAgent(t *testing.T) {
	for _, raw := range []string{
		`{}`,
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
		want := Mode{
			Paused:         agent.Paused,
			Synchronous:    agent.Sync.On(),
			Quorum:         agent.Sync.Mode == synchronous.Quorum,
			StandbyCluster: agent.StandbyCluster,
		}
		if got := ModeOf(config(raw)); got != want {
			t.Errorf("%s: got %+v, the agent reads %+v", raw, got, want)
		}
		if got := PausedMembers(config(raw)); !slices.Equal(got, agent.PausedMembers) {
			t.Errorf("%s: paused members are %v, the agent reads %v", raw, got, agent.PausedMembers)
		}
	}
}
