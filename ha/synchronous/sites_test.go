package synchronous

import (
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/postgres"
)

func TestChooseBySite(t *testing.T) {
	// The leader is in x. f has no site, and would otherwise be the first choice.
	members := []Member{
		{Name: "b", Place: "x", Priority: 3}, {Name: "c", Place: "y", Priority: 1},
		{Name: "d", Place: "y", Priority: 2}, {Name: "e", Place: "z", Priority: 1}, {Name: "f", Priority: 4},
	}
	var senders []postgres.Sender
	for i := range members {
		members[i].Running = true
		senders = append(senders, postgres.Sender{Application: members[i].Name, State: "streaming", Flush: 1})
	}
	for _, c := range []struct {
		sites      CrossSite
		count      int
		on, quorum string
	}{
		{AnySite, 1, "f", "b,c,d,e,f"},
		{LocalOnly, 2, "b", "b"},
		{RemoteOnly, 1, "d", "c,d,e"},
		{RemoteOnly, 4, "c,d,e", "c,d,e"},
		{PreferLocal, 1, "b", "b"},
		{PreferLocal, 2, "b,d", "b,d"},
		{PreferRemote, 2, "c,d", "c,d,e"},
		{PreferRemote, 4, "b,c,d,e", "b,c,d,e"},
		{Balanced, 1, "d", "d,e"},
		{Balanced, 3, "b,d,e", "b,d,e"},
		{Balanced, 4, "b,c,d,e", "b,c,d,e"},
		{"", 2, "d,e", "c,d,e"}, // tanist.synchronous_per
	} {
		for mode, want := range map[Mode]string{Priority: c.on, Quorum: c.quorum} {
			got, _ := Choose(members, senders, Policy{Mode: mode, Count: c.count, Place: "x", CrossSite: c.sites})
			if got.String() != want {
				t.Errorf("%s, %q, count %d: chosen %q, want %q", mode, c.sites, c.count, got, want)
			}
		}
	}
	if got, _ := Choose(members, senders, Policy{Mode: Quorum, Count: 1, CrossSite: RemoteOnly}); len(got) > 0 {
		t.Errorf("a leader without a site has chosen %q", got)
	}
}

// TestEachCommitIsInTwoSites walks through clusters in strict mode with remote_only. Any standby
// may be chosen, as the candidate of a switchover is.
//
//evidence:c19
func TestEachCommitIsInTwoSites(t *testing.T) {
	if story := findExposedCommit(t); story != nil {
		t.Fatal(strings.Join(story, "\n"))
	}
}

//evidence:c19
func TestSiteMutants(t *testing.T) {
	for name, mutate := range map[string]func(){
		"a promotion ignores the sites": func() {
			rules.before = func(k Key, leader string, w Wish) (Key, postgres.SyncNames) {
				w.Restricted = false
				return BeforePromotion(k, leader, w)
			}
		},
		"a local standby counts like the others": func() {
			rules.next = func(s State, w Wish) Step {
				w.Restricted = len(w.permitted(w.Chosen)) == 0
				return Next(s, w)
			}
		},
	} {
		if mutate(); findExposedCommit(t) == nil {
			t.Errorf("%s: it is not caught", name)
		}
		rules = correctRules
	}
}

// findExposedCommit returns the moves to a commit that one site's loss, or an election, would lose.
func findExposedCommit(t *testing.T) []string {
	strict := []modelWish{{1, true, 1}, {2, true, 1}, {2, true, 2}}
	for seed := range uint64(150) {
		rng := rand.New(rand.NewPCG(seed, 0))
		w := initialWorld(4+int(seed%2), strict[seed%3])
		w.sited = true
		var moves []move
		for range 300 {
			m := w.pickMove(rng.Uint64())
			if m.to.wish != w.wish {
				m.to.wish = strict[rng.IntN(len(strict))]
			}
			if w, moves = m.to, append(moves, m); w.sitesWithAllCommits() < 2 || w.unsafeCandidate() != "" {
				return describeMoves(moves)
			}
		}
		if steps, wrong := w.converge(w.streams); w.open && (steps == 20 || strings.HasPrefix(wrong, "it waits")) {
			t.Errorf("seed %d: %s\n%s", seed, wrong, w)
		}
	}
	return nil
}

func describeMoves(moves []move) (story []string) {
	for _, m := range moves {
		story = append(story, memberName(m.who)+" "+m.what+"\n\t"+m.to.String())
	}
	return story
}

func (w *world) sitesWithAllCommits() int {
	sites := map[byte]bool{}
	for m := range w.members {
		if w.wal[m] >= w.acked {
			sites[siteOf[m]] = true
		}
	}
	return len(sites)
}
