package storetest

import (
	"encoding/json"
	"os"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/tanist-ha/tanist/dcs"
)

// CheckStored compares a cluster that an earlier release has stored with the file that says what
// that release read.
func CheckStored(t testing.TB, c dcs.Cluster, file string) {
	t.Helper()
	members := map[string]dcs.MemberData{}
	for _, m := range c.Members {
		members[m.Name] = m.Data
	}
	keys := map[string]any{
		"initialize": c.Initialize.SystemID, "leader": c.Leader.Name, "members": members,
		"config": c.Config.Raw, "status": c.Status,
		"history": c.History, "failover": c.Failover, "problems": c.Problems,
		"sync": c.Sync, "failsafe": c.Failsafe, "events": c.Events, "reserved": c.Reserved,
	}
	if c.Verified != nil || c.Restore != nil || c.Upgrade != nil { // since 0.5.0
		keys["verified"], keys["restore"], keys["upgrade"] = c.Verified, c.CurrentRestore(), c.CurrentUpgrade()
	}
	if c.Backups != nil { // since 0.6.0
		keys["backups"], keys["roster"] = c.Backups, c.Roster
	}
	got, err := json.MarshalIndent(keys, "", "  ")
	if err != nil {
		t.Fatal(err)
	}
	want, err := os.ReadFile(file)
	if err != nil {
		t.Error(err)
	}
	if diff := cmp.Diff(string(want), string(got)+"\n"); diff != "" {
		t.Errorf("the cluster as it is read (-want +got):\n%s", diff)
	}
}
