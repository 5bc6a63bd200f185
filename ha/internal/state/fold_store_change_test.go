package state

import (
	"slices"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/dcs"
)

// Only a write between two reads of the new store shows that a member is there (safety 2.7).
func TestRewrittenMembers(t *testing.T) {
	v := &View{}
	v.Store.Known = true
	for i, step := range []struct {
		store   string
		version dcs.Version // of the key of b; 0 if there is none
		want    []string
	}{
		{"old", 5, nil}, {"old", 6, nil}, {"new", 0, nil}, {"new", 7, nil}, {"new", 7, nil},
		{"new", 8, []string{"b"}}, {"new", 9, []string{"b"}}, {"third", 10, nil},
	} {
		c := dcs.Cluster{StoreID: step.store}
		if step.version != 0 {
			c.Members = []dcs.Member{{Name: "b", Meta: dcs.Meta{Version: step.version, Session: "s-b"}}}
		}
		foldStoreChanged(time.Unix(1, 0), v, &c)
		v.Store.Cluster = c
		if got := v.Internal.Rewritten; !slices.Equal(got, step.want) {
			t.Errorf("read %d: %v have written, want %v", i, got, step.want)
		}
	}
}
