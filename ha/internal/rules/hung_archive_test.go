package rules

import (
	"testing"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/state"
)

// TestWhoMaySkipTheArchive: only a proof lets a promotion go on without WAL that the archive may
// have.
//
//evidence:c12
func TestWhoMaySkipTheArchive(t *testing.T) {
	voter := func(v *state.View) { v.Store.Cluster.Sync = &dcs.Sync{Leader: "b", Standby: "a"} }
	for name, tt := range map[string]struct {
		change func(*state.View)
		may    bool
	}{
		"asynchronous mode": {func(*state.View) {}, false},
		"a voter":           {voter, true},
		"outside /sync":     {func(v *state.View) { voter(v); v.Store.Cluster.Sync.Standby = "c" }, false},
		"its own /sync":     {func(v *state.View) { v.Store.Cluster.Sync = &dcs.Sync{Leader: "a"} }, false},
		"a standby cluster": {func(v *state.View) { voter(v); v.Settings.StandbyCluster = true }, false},
		"a forced failover": {func(v *state.View) {
			voter(v)
			v.Store.Cluster.Failover = &dcs.Failover{Candidate: "a"}
		}, true},
		"a forced failover in a quorum": {func(v *state.View) {
			v.Store.Cluster.Sync = &dcs.Sync{Leader: "b", Standby: "a,c", Quorum: 1}
			v.Store.Cluster.Failover = &dcs.Failover{Candidate: "a"}
		}, false},
	} {
		v := syncLeader()
		tt.change(v)
		v.Succession = NewSuccession(time.Unix(1000, 0), v, "vacant.acquire")
		if after := skipArchiveAfter(v); after > 0 != tt.may {
			t.Errorf("%s: the archive is skipped after %v", name, after)
		}
		if hasAllWAL(v) {
			t.Errorf("%s: the archive is not asked for WAL, although nobody has handed over", name)
		}
	}
}
