package synchronous

import (
	"math/rand/v2"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

// TestNothingIsLost explores everything that may happen to a cluster. After each event it checks
// whether a member that lacks an acknowledged commit may be elected. With
// -synchronous.worlds=100000000 it visits all worlds of three members, which takes a minute.
//
//evidence:c17
func TestNothingIsLost(t *testing.T) {
	sum := 0
	for _, wish := range wishes {
		seen, story := explore(initialWorld(*membersFlag, wish), *worldsFlag)
		if story != nil {
			t.Fatalf("%v, after %d worlds:\n%s", wish, seen, strings.Join(story, "\n"))
		}
		if sum += seen; seen < *worldsFlag {
			t.Logf("%v: %d worlds, and no others", wish, seen)
		}
	}
	t.Logf("%d worlds", sum)
}

// TestNothingIsLostAtRandom goes further, with more members and changing wishes. A path to a loss
// is shrunk before it is reported.
//
//evidence:c17
func TestNothingIsLostAtRandom(t *testing.T) {
	moves, elections, known := 0, 0, map[world]bool{}
	lots := rapid.SliceOf(rapid.Uint64())
	rapid.Check(t, func(t *rapid.T) {
		w := initialWorld(rapid.IntRange(3, 5).Draw(t, "members"), rapid.SampledFrom(wishes).Draw(t, "wish"))
		// rapid prefers small lots: they mean other moves on each way
		salt := rand.NewPCG(rapid.Uint64().Draw(t, "salt"), 0).Uint64()
		t.Repeat(map[string]func(*rapid.T){"moves": func(t *rapid.T) {
			for _, lot := range lots.Draw(t, "lots") {
				m := w.pickMove(lot ^ salt)
				if m.to.leader != w.leader {
					elections++
				}
				w, known[m.to], moves = m.to, true, moves+1
				t.Logf("%s %s\n\t%s", memberName(m.who), m.what, w)
				if who := w.unsafeCandidate(); who != "" {
					t.Fatalf("%s may be elected and lacks an acknowledged commit", who)
				}
			}
		}})
	})
	t.Logf("%d moves, %d changes of leader, %d different worlds", moves, elections, len(known))
}

// TestPlanConverges takes clusters in arbitrary states, lets nothing more happen, and follows
// [Next] until it is done.
func TestPlanConverges(t *testing.T) {
	most := 0
	for seed := range uint64(50) {
		randomWalk(3+int(seed%3), seed, func(w world, _ move) bool {
			if !w.open || w.wish.mode == 0 {
				return true
			}
			for chosen := w.streams; ; chosen = (chosen - 1) & w.streams {
				steps, err := w.converge(chosen)
				if most = max(most, steps); err != "" {
					t.Fatalf("seed %d: %s\n%s, {%s} are chosen", seed, err, w, sets[chosen])
				}
				if chosen&(chosen-1) == 0 { // if any standby streams, one is chosen
					return true
				}
			}
		})
	}
	t.Logf("%d steps at most", most)
}

// converge counts the steps to the wanted state, and says what is wrong with them.
func (w world) converge(chosen set) (steps int, wrong string) {
	wish := w.wishFor(chosen)
	for ; steps < 20; steps++ {
		for m := range w.members { // all that stream catch up, and all processes have read the names
			if w.streams.has(m) {
				w.wal[m] = w.wal[w.leader]
			}
		}
		w.read, w.since = w.streams.with(w.leader), w.wal[w.leader]
		step, before := Next(w.state(), wish), w.key.voters&w.streams
		switch w.do(step); step.Do {
		case Wait:
			return steps, "it waits for nothing: " + step.Why
		case Done:
			return steps, w.differenceFrom(wish)
		}
		if before != 0 && chosen != 0 && w.key.voters&w.streams == 0 {
			return steps, "for a while nobody can take over, though somebody could: " + step.Why
		}
	}
	return steps, "it never ends"
}

// differenceFrom says how the world differs from the wish.
func (w *world) differenceFrom(wish Wish) string {
	s, want := w.state(), wish.groupFor(wish.Chosen)
	switch {
	case wish.Strict && len(wish.Chosen) == 0:
		if len(s.Names.Names) == 0 {
			return "commits do not wait for a standby"
		}
	case !groupOf(s.Names).equal(want):
		return "other standbys acknowledge: " + s.Names.String()
	case !s.Key.Equal(keyPromising(s.Leader, want.num, want.names)):
		return "others may lead"
	}
	return ""
}
