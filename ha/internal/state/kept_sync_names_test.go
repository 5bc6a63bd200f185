package state

import (
	"testing"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/postgres"
)

// A member that began without data still keeps the list in its files, which is now its source's.
func TestKeptSyncNamesAreReplaced(t *testing.T) {
	for name, c := range map[string]struct {
		isKept, isKnown bool
		sync            *dcs.Sync
		want            bool
	}{
		"a clone":                  {true, true, nil, true},
		"the user's own list":      {false, true, nil, false},
		"before the DCS is read":   {true, false, nil, false},
		"while /sync still exists": {true, true, &dcs.Sync{}, false},
	} {
		v, now := &View{}, time.Unix(1, 0)
		Configure{Settings: postgres.Settings{KeepSyncNames: c.isKept}}.foldBegin(now, v, 1)
		v.Configured.Done, v.Store.Known, v.Store.Cluster.Sync = v.Configured.Version, c.isKnown, c.sync
		v.Local.Obs.SQL = &postgres.SQLFacts{InRecovery: true, SynchronousStandbyNames: "b"}
		FoldSyncObserved(now, v)
		if got := v.Configured.Version != v.Configured.Done; got != c.want {
			t.Errorf("%s: the settings are applied again: %t", name, got)
		}
	}
}
