package synchronous

import (
	"math/rand/v2"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

// TestNothingIsLost goes through whatever may happen to a cluster, and looks after each single
// event whether somebody may be elected who lacks an acknowledged commit. With
// -synchronous.worlds=100000000 it goes through all worlds of three members, which takes a minute.
func TestNothingIsLost(t *testing.T) {
	sum := 0
	for _, wish := range wishes {
		seen, story := explore(start(*membersFlag, wish), *worldsFlag)
		if story != nil {
			t.Fatalf("%v, after %d worlds:\n%s", wish, seen, strings.Join(story, "\n"))
		}
		if sum += seen; seen < *worldsFlag {
			t.Logf("%v: %d worlds, and no others", wish, seen)
		}
	}
	t.Logf("%d worlds", sum)
}

// TestNothingIsLostAtRandom goes further than that, with more members and wishes that change. A way
// to a loss is shrunk before it is told.
func TestNothingIsLostAtRandom(t *testing.T) {
	moves, elections, known := 0, 0, map[world]bool{}
	lots := rapid.SliceOf(rapid.Uint64())
	rapid.Check(t, func(t *rapid.T) {
		w := start(rapid.IntRange(3, 5).Draw(t, "members"), rapid.SampledFrom(wishes).Draw(t, "wish"))
		// rapid prefers small lots: they mean other moves on each way
		salt := rand.NewPCG(rapid.Uint64().Draw(t, "salt"), 0).Uint64()
		t.Repeat(map[string]func(*rapid.T){"moves": func(t *rapid.T) {
			for _, lot := range lots.Draw(t, "lots") {
				m := w.pick(lot ^ salt)
				if m.to.leader != w.leader {
					elections++
				}
				w, known[m.to], moves = m.to, true, moves+1
				t.Logf("%s %s\n\t%s", name(m.who), m.what, w)
				if who := w.lost(); who != "" {
					t.Fatalf("%s may be elected and lacks an acknowledged commit", who)
				}
			}
		}})
	})
	t.Logf("%d moves, %d changes of leader, %d different worlds", moves, elections, len(known))
}

// TestItComesToRest takes clusters in the middle of whatever happened, lets nothing more happen,
// and does what [Next] says until it is done.
func TestItComesToRest(t *testing.T) {
	most := 0
	for seed := range uint64(50) {
		way(3+int(seed%3), seed, func(w world, _ move) bool {
			if !w.open || w.wish.mode == 0 {
				return true
			}
			for chosen := w.streams; ; chosen = (chosen - 1) & w.streams {
				steps, err := w.rest(chosen)
				if most = max(most, steps); err != "" {
					t.Fatalf("seed %d: %s\n%s, {%s} are chosen", seed, err, w, sets[chosen])
				}
				if chosen&(chosen-1) == 0 { // where somebody streams, somebody is chosen
					return true
				}
			}
		})
	}
	t.Logf("%d steps at most", most)
}

// rest counts the steps until all is as it shall be, and says what is wrong with them.
func (w world) rest(chosen set) (steps int, wrong string) {
	wish := w.wishes(chosen)
	for ; steps < 20; steps++ {
		for m := range w.members { // all that stream catch up, and all processes have read the names
			if w.streams.has(m) {
				w.log[m] = w.log[w.leader]
			}
		}
		w.read, w.since = w.streams.with(w.leader), w.log[w.leader]
		step, before := Next(w.state(), wish), w.key.voters&w.streams
		switch w.do(step); step.Do {
		case Wait:
			return steps, "it waits for nothing: " + step.Why
		case Done:
			return steps, w.differs(wish)
		}
		if before != 0 && chosen != 0 && w.key.voters&w.streams == 0 {
			return steps, "for a while nobody can take over, though somebody could: " + step.Why
		}
	}
	return steps, "it never ends"
}

// differs says what is not as it is wished for.
func (w *world) differs(wish Wish) string {
	s, want := w.state(), wish.group(wish.Chosen)
	switch {
	case wish.Strict && len(wish.Chosen) == 0:
		if len(s.Names.Names) == 0 {
			return "commits do not wait for a standby"
		}
	case !groupOf(s.Names).equal(want):
		return "other standbys acknowledge: " + s.Names.String()
	case !s.Key.Equal(promise(s.Leader, want.num, want.names)):
		return "others may lead"
	}
	return ""
}
