package synchronous

import (
	"fmt"
	"testing"

	"github.com/tanist-ha/tanist/postgres"
)

// mutants are plausible bugs in this package. Each of them loses a commit in some history.
var mutants = map[string]func(){
	"who streams is taken for confirmed": func() {
		rules.next = func(s State, w Wish) Step { s.Confirmed = w.Active; return Next(s, w) }
	},
	"names count before they are in force": func() {
		rules.next = func(s State, w Wish) Step {
			if !s.InForce {
				s.InForce, s.Confirmed = true, w.Active
			}
			return Next(s, w)
		}
	},
	"names change in one go": func() {
		rules.next = func(s State, w Wish) Step {
			step := Next(s, w)
			if step.Do == SetNames && w.Mode != Off {
				step.Names = w.groupFor(w.nextStandbys(s.Key.Voters, groupOf(s.Names).names)).setting(w.Mode)
			}
			return step
		}
	},
	"the quorum is one too small": func() {
		rules.next = func(s State, w Wish) Step {
			step := Next(s, w)
			step.Key.Quorum = max(step.Key.Quorum-1, 0)
			return step
		}
	},
	"who joins votes at once": func() {
		rules.next = func(s State, w Wish) Step {
			step := Next(s, w)
			if len(step.Key.Voters) > 0 {
				step.Key.Voters = step.Key.Voters.With(w.Active...)
			}
			return step
		}
	},
	"names shrink before /sync does": func() {
		rules.next = func(s State, w Wish) Step {
			step := Next(s, w)
			if want := w.groupFor(w.Chosen).setting(w.Mode); step.Do == WriteKey && want.String() != s.Names.String() {
				return Step{Do: SetNames, Names: want}
			}
			return step
		}
	},
	"asynchronous commits while /sync still names somebody": func() {
		rules.next = func(s State, w Wish) Step {
			if w.Mode == Off && s.Names.Num > 0 {
				return Step{Do: SetNames}
			}
			return Next(s, w)
		}
	},
	"a new leader leaves /sync to the former one": func() {
		rules.before = func(k Key, leader string, w Wish) (Key, postgres.SyncNames) {
			_, names := BeforePromotion(k, leader, w)
			return k, names
		}
	},
	"a new leader goes by the number that is wished for": func() {
		rules.before = func(k Key, leader string, w Wish) (Key, postgres.SyncNames) {
			k, names := BeforePromotion(k, leader, w)
			names.Num = min(names.Num, w.Count)
			return k, names
		}
	},
	"a new leader begins without names": func() {
		rules.before = func(k Key, leader string, w Wish) (Key, postgres.SyncNames) {
			k, _ = BeforePromotion(k, leader, w)
			return k, postgres.SyncNames{}
		}
	},
	"a new leader forgets the former one": func() {
		rules.before = func(k Key, leader string, w Wish) (Key, postgres.SyncNames) {
			next, names := BeforePromotion(k, leader, w)
			if next.Quorum > 0 {
				next.Voters, next.Quorum = next.Voters.Without(k.Leader), next.Quorum-1
			}
			return next, names
		}
	},
	"a candidate votes for itself": func() {
		rules.race = func(k Key, candidate string, answers []Answer) (bool, string) {
			k.Quorum--
			return k.Race(candidate, answers)
		}
	},
	"everybody votes": func() {
		rules.race = func(k Key, candidate string, answers []Answer) (bool, string) {
			for _, a := range answers {
				if !k.Voters.With(k.Leader).Has(a.Name) && !a.Ahead {
					k.Quorum--
				}
			}
			return k.Race(candidate, answers)
		}
	},
	"everybody may lead": func() {
		rules.race = func(k Key, candidate string, answers []Answer) (bool, string) {
			k.Voters = k.Voters.With(candidate)
			return k.Race(candidate, answers)
		}
	},
}

// TestMutants breaks the rules in one way after the other: each time a commit is lost.
func TestMutants(t *testing.T) {
	t.Cleanup(func() { rules = correctRules })
	for name, mutate := range mutants {
		rules = correctRules
		mutate()
		if how := searchForLoss(); how == "" {
			t.Errorf("%s: nobody notices", name)
		} else {
			t.Logf("%s: found by %s", name, how)
		}
	}
}

// searchForLoss looks for a lost commit: first near the initial world, then on random walks.
func searchForLoss() (how string) {
	for _, wish := range wishes[:3] {
		if seen, story := explore(initialWorld(3, wish), 5_000); story != nil {
			return fmt.Sprintf("world %d of %v, %d moves away", seen, wish, len(story)-1)
		}
	}
	if seen, story := explore(loweredQuorumWorld(), 5_000); story != nil {
		return fmt.Sprintf("world %d after a lowered number, %d moves away", seen, len(story)-1)
	}
	for seed := range uint64(500) {
		if story := findLossByWalk(3+int(seed%3), seed); story != nil {
			return fmt.Sprintf("seed %d after %d moves", seed, len(story)-1)
		}
	}
	return ""
}

// loweredQuorumWorld is a quorum of two standbys whose number has just been set to one. Random
// walks seldom get there.
func loweredQuorumWorld() world {
	both := group{2, NamesOf("b", "c")}
	w := initialWorld(3, modelWish{2, false, 1})
	w.streams, w.key = setOf(both.names), keyOf(keyPromising("a", both.num, both.names))
	w.names = [2]modelNames{namesOf(both.setting(Quorum)), namesOf(both.setting(Quorum))}
	w.normalize()
	return w
}
