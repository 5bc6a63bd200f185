package findings

import (
	"testing"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/state"
)

func TestKeyOfEarlierRunIsNoNamesake(t *testing.T) {
	var n Namesake
	var v state.View
	v.Self.Name, v.Self.APIURL = "a", "http://new"
	now := time.Unix(1e9, 0)
	n.Findings(now, &v) // before the first read
	read := func(when, apiURL string, version dcs.Version, want int) {
		key := dcs.Member{Name: "a", Meta: dcs.Meta{Version: version}, Data: dcs.MemberData{APIURL: apiURL}}
		v.Store.Known, v.Store.Cluster.Members = true, []dcs.Member{key}
		if got := n.Findings(now, &v); len(got) != want {
			t.Errorf("%s: %v", when, got)
		}
	}
	read("the first read", "http://old", 5, 0)
	read("the same key again", "http://old", 5, 0)
	read("our write", "http://new", 6, 0)
	v.Changed.Since = now
	read("a restored store", "http://old", 5, 0)
	v.Changed.Since = time.Time{}
	read("that store has a leader", "http://old", 5, 0)
	read("the other agent writes", "http://old", 7, 1)
}
