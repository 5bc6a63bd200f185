package operate

import (
	"testing"

	"github.com/tanist-ha/tanist/internal/cluster/takeover"
)

// The kinds are spelled out in this package, so that go doc shows them.
func TestObjectionKindsAreThoseOfTheMembers(t *testing.T) {
	for ours, theirs := range map[ObjectionKind]takeover.Kind{
		Excluded: takeover.Excluded, Unreachable: takeover.Unreachable, NotReady: takeover.NotReady,
		Unfit: takeover.Unfit, OtherCluster: takeover.OtherCluster, NotSynchronous: takeover.NotSynchronous,
		OtherTimeline: takeover.OtherTimeline, Lagging: takeover.Lagging, LacksSlots: takeover.LacksSlots,
		NoFollower: takeover.NoFollower,
	} {
		if string(ours) != string(theirs) {
			t.Errorf("%s is sent as %s", ours, theirs)
		}
	}
}
