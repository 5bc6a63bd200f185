package dcstest

import (
	"testing"

	"github.com/tanist-ha/tanist/dcs"
)

// testUnusedReservation checks what [dcs.Status.UnusedReservation] relies on: a release leaves the
// version of the reservation as it is, and the next acquire changes it, even for the same timeline.
func testUnusedReservation(t *testing.T, s *suite) {
	a, b := s.client(t, "a"), s.client(t, "b")
	s.put(t, s.open(t), "main/sync", `{"leader":"b","sync_standby":"a"}`, nil)
	s.keepAliveAs(t, a, 1)
	s.keepAliveAs(t, b, 1)
	held := s.acquireBy(t, a, dcs.Acquire{Expect: dcs.Expect{Sync: s.load(t, a).Sync.Version}, Timeline: 2})
	c := s.load(t, a)
	status := dcs.Status{Optime: 90, Leader: "b", Timeline: 1, UnusedReservation: c.Reserved.Version}
	release := dcs.Release{Leader: held.Leader, Member: memberData(dcs.RoleReplica), Status: &status, Sync: c.Sync}
	if err := a.Release(s.ctx, release); err != nil {
		t.Fatalf("release: %v", err)
	}
	if c = s.load(t, b); c.Reserved.Version == 0 || c.Status.UnusedReservation != c.Reserved.Version {
		t.Fatalf("after the release, the status is %+v, and the reservation %+v", c.Status, c.Reserved)
	}
	s.acquireBy(t, b, dcs.Acquire{Expect: dcs.Expect{Sync: c.Sync.Version, Reserved: c.Reserved.Version}, Timeline: 2})
	if c = s.load(t, a); c.Status.UnusedReservation == c.Reserved.Version {
		t.Fatalf("the next acquire has left the reservation at version %d", c.Reserved.Version)
	}
}
