package rules

import (
	"testing"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/state"
)

// A member that was shutting down when it was last polled may have been started again since.
func TestOldAnswerExcludesNoSuccessor(t *testing.T) {
	var v state.View
	v.Store.Cluster.Members = []dcs.Member{
		{Name: "b", Data: dcs.MemberData{APIURL: "http://b", State: dcs.StateRunning}},
	}
	for age, want := range map[time.Duration]int{time.Second: 0, time.Hour: 1} {
		leaving := state.PeerAnswer{Reachable: true, Leaving: true}
		v.Peers = map[string]state.PeerView{"b": {At: testTime.Add(-age), Answer: leaving}}
		if got := possibleSuccessors(testTime, &v, ""); len(got) != want {
			t.Errorf("after %v the successors are %q, want %d", age, got, want)
		}
	}
}
