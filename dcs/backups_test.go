package dcs

import (
	"slices"
	"testing"
)

// On Kubernetes, a hung request that compares the leader key would hold up the leader's renewals.
func TestBackupsAreClaimedWithoutTheLeaderKey(t *testing.T) {
	var store txnRecorder
	prev := Cluster{Reserved: Reserved{Version: 5, Timeline: 2}, BackupsVersion: 7}
	client := NewClient(&store, Options{Scope: "s", Name: "a"})
	if err := client.PutBackups(t.Context(), &prev, Backups{Data: "1"}); err != nil {
		t.Fatal(err)
	}
	want := []Cond{{Key: "/service/s/tanist", Version: 5}, {Key: "/service/s/backups", Version: 7}}
	isSame := func(a, b Cond) bool { return a.Key == b.Key && a.Version == b.Version }
	if !slices.EqualFunc(store.last.If, want, isSame) {
		t.Errorf("the conditions are %+v", store.last.If)
	}
}
