package state

import (
	"testing"

	"github.com/tanist-ha/tanist/dcs"
)

func TestRenewedProofIsVoidAfterAnyLaterLeader(t *testing.T) {
	for name, tc := range map[string]struct {
		change func(c *dcs.Cluster)
		want   bool
	}{
		"no member has acquired the key": {func(*dcs.Cluster) {}, true},
		// A former primary that starts as a primary reserves the same timeline again.
		"the reservation was written again": {func(c *dcs.Cluster) { c.Reserved.Version++ }, false},
		"a member of Patroni was promoted":  {func(c *dcs.Cluster) { c.Sync.Leader = "p" }, false},
		"/sync is gone":                     {func(c *dcs.Cluster) { c.Sync = nil }, false},
		"nothing was ever reserved": {
			func(c *dcs.Cluster) { c.Reserved, c.Status.UnusedReservation = dcs.Reserved{}, 0 }, false,
		},
	} {
		var v View
		v.Store.Cluster = dcs.Cluster{
			Status:   dcs.Status{Optime: 900, Leader: "a", Timeline: 1, UnusedReservation: 40},
			Reserved: dcs.Reserved{Version: 40, Timeline: 2},
			Sync:     &dcs.Sync{Leader: "a"},
		}
		if tc.change(&v.Store.Cluster); v.IsProofRenewed() != tc.want {
			t.Errorf("%s: the proof holds: %t, want %t", name, !tc.want, tc.want)
		}
	}
}
