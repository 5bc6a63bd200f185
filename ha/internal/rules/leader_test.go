package rules

import (
	"testing"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/settings"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// A leader whose cluster was demoted and is promoted again has used its reserved timeline, even if
// a rewind has taken it back to an older one. It reserves the next one, and keeps the leader key.
func TestPromotedClusterReservesInPlace(t *testing.T) {
	now := time.Unix(1e9, 0)
	for _, timeline := range []postgres.Timeline{2, 3} {
		v := &state.View{
			Lease: state.Lease{State: state.LeaseHeld, Timeline: 3, Auth: state.Authority{Sent: now, TTL: time.Minute}},
		}
		v.Store.Cluster = dcs.Cluster{Initialize: &dcs.Initialize{SystemID: "7000000000000000001"}}
		v.Store.Cluster.Reserved.Timeline = 3
		v.Local = state.LocalView{Known: true, Obs: postgres.Observation{Postmaster: &postgres.Postmaster{PID: 1},
			SQL: &postgres.SQLFacts{InRecovery: true, Timeline: timeline}}}
		for _, standby := range []bool{false, true, false} {
			state.FoldSettings(now, v, settings.Settings{StandbyCluster: standby})
		}
		renew, ok := leaderPromote(now, v).Do[0].(state.RenewKey)
		if !ok || renew.Request.Timeline != 4 {
			t.Fatalf("on timeline %d: %+v", timeline, leaderPromote(now, v))
		}
		v.Store.Cluster.Reserved.Timeline = 4
		if promote, ok := leaderPromote(now, v).Do[0].(state.RunTask); !ok || promote.Task.Timeline != 4 {
			t.Errorf("on timeline %d, once it is reserved: %+v", timeline, leaderPromote(now, v))
		}
	}
}
