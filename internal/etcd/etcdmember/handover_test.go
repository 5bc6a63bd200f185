package etcdmember

import (
	"testing"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha"
)

func TestVoteFollowsASwitchoverInMaintenanceMode(t *testing.T) {
	for leader, want := range map[string]bool{"a": false, "b": true} {
		st := &ha.Status{Name: "a", Settings: ha.Settings{Paused: true}}
		st.Cluster.Members, st.Cluster.Leader = []dcs.Member{{Name: "a"}, {Name: "b"}}, &dcs.Leader{Name: leader}
		if got := mayLeadElsewhere(st); got != want {
			t.Errorf("%s leads, and a waits for the vote to move: %t", leader, got)
		}
	}
}
