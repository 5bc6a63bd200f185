package findings

import (
	"testing"
	"time"

	"github.com/tanist-ha/tanist/dcs"
)

func TestKeyOfEarlierRunIsNoNamesake(t *testing.T) {
	n, now, isReplaced := Namesake{Member: "a", APIURL: "http://new"}, time.Unix(1e9, 0), false
	read := func(when, apiURL string, version dcs.Version, want int) {
		key := dcs.Member{Name: "a", Meta: dcs.Meta{Version: version}, Data: dcs.MemberData{APIURL: apiURL}}
		if got := n.Findings(now, []dcs.Member{key}, isReplaced); len(got) != want {
			t.Errorf("%s: %v", when, got)
		}
	}
	read("the first read", "http://old", 5, 0)
	read("the same key again", "http://old", 5, 0)
	read("our write", "http://new", 6, 0)
	isReplaced = true
	read("a restored store", "http://old", 5, 0)
	isReplaced = false
	read("that store has a leader", "http://old", 5, 0)
	read("the other agent writes", "http://old", 7, 1)
}

func TestCloneOfTheMachineIsNamesake(t *testing.T) {
	n := Namesake{Member: "a", APIURL: "http://a"}
	n.AddOwnDir("before reinit")
	n.AddOwnDir("ours")
	for i, dirID := range []string{"before the boot", "before reinit", "ours", "", "the clone's"} {
		key := dcs.Member{Name: "a", Data: dcs.MemberData{APIURL: "http://a", TanistDirID: dirID}}
		key.Meta.Version = dcs.Version(i + 1)
		if got := n.Findings(time.Unix(1e9, 0), []dcs.Member{key}, false); (len(got) > 0) != (dirID == "the clone's") {
			t.Errorf("%s: %v", dirID, got)
		}
	}
}
