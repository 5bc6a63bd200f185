package synchronous

import (
	"flag"
	"hash/crc32"
	"math/rand/v2"

	"github.com/tanist-ha/tanist/postgres"
)

var (
	worldsFlag  = flag.Int("synchronous.worlds", 5_000, "how many worlds are visited from each wish")
	membersFlag = flag.Int("synchronous.members", 3, "how many members they have, up to 6")
)

// rules are the functions under test. A mutant replaces some of them.
var rules = correctRules

var correctRules = struct {
	next   func(State, Wish) Step
	before func(Key, string, Wish) (Key, postgres.SyncNames)
	race   func(Key, string, []Answer) (bool, string)
}{Next, BeforePromotion, Key.Race}

// wishes are what a cluster may be set to. In a priority list all that are chosen count, so that
// the number does not matter.
var wishes = []modelWish{
	{1, false, 1}, {1, true, 1},
	{2, false, 1}, {2, true, 1}, {2, false, 2}, {2, true, 2},
	{0, false, 1},
}

// A move leads from one world to another.
type move struct {
	what string
	who  int8 // the member that moves; -1 if none
	rare bool // a random walk with many of these would make no progress
	to   world
}

// stepDuringStall is used only by explore. In random walks it would make the list shrink too often.
const stepDuringStall = "the planner's step while the others stall"

// moves calls f with each world that may follow.
func (w *world) moves(f func(*move)) {
	m := move{who: -1, rare: true}
	try := func(what string, change func(*world)) {
		m.what, m.to = what, *w
		change(&m.to)
		m.to.acknowledge()
		if m.to.normalize(); m.to != *w {
			f(&m)
		}
	}
	for m.who = range w.members {
		if w.mayBeElected(m.who) {
			try("is elected", func(n *world) { n.elect(m.who) })
		}
	}
	m.who = -1
	try("the agent starts again", func(n *world) { n.since = -1 })
	m.rare = false
	switch {
	case !w.ready:
		try("the leader prepares its promotion", (*world).prepare)
		return
	case !w.open:
		try("the leader is promoted", func(n *world) { n.open = true })
		return
	}
	try("a commit", func(n *world) { n.wal[n.leader]++ })
	if w.read == w.streams.with(w.leader) {
		try("the names are seen to be in force", func(n *world) { n.since = n.wal[n.leader] })
	}
	try("the checkpointer reads the names", func(n *world) { n.read = n.read.with(n.leader) })
	for m.who = range w.members {
		if m.who != w.leader {
			w.standbyMoves(m.who, try)
		}
	}
	m.who = -1
	for chosen := w.streams; ; chosen = (chosen - 1) & w.streams { // each part of those who stream
		try("the planner's step", func(n *world) { n.do(rules.next(n.state(), n.wishFor(chosen))) })
		try(stepDuringStall, func(n *world) { // they stream, and may go on at any time
			wish := n.wishFor(chosen)
			wish.Active = wish.Chosen
			n.do(rules.next(n.state(), wish))
		})
		if chosen == 0 {
			return
		}
	}
}

func (w *world) standbyMoves(m int8, try func(string, func(*world))) {
	if !w.streams.has(m) {
		try("begins to stream", func(n *world) { n.streams, n.read = n.streams.with(m), n.read.with(m) })
		return
	}
	try("is gone", func(n *world) { n.streams, n.read = n.streams&^(1<<m), n.read&^(1<<m) })
	try("has a sender that reads the names", func(n *world) { n.read = n.read.with(m) })
	for p := w.wal[m] + 1; p <= w.wal[w.leader]; p++ {
		try("receives more", func(n *world) { n.wal[m] = p })
	}
}

func initialWorld(members int, wish modelWish) world {
	w := world{members: int8(members), key: modelKey{leader: -1}, wish: wish}
	w.elect(0)
	w.prepare()
	w.open = true
	w.normalize()
	return w
}

// explore visits the worlds that can be reached, the nearest first, up to a limit. It returns how
// many there were, and the shortest way to a loss.
func explore(from world, limit int) (seen int, story []string) {
	worlds, known, parents := []world{from}, map[world]bool{from: true}, []int32{0}
	for at := 0; at < len(worlds) && len(worlds) < limit && story == nil; at++ {
		w := worlds[at]
		w.moves(func(m *move) {
			if story != nil || known[m.to] {
				return
			}
			known[m.to] = true
			worlds, parents = append(worlds, m.to), append(parents, int32(at))
			if who := m.to.unsafeCandidate(); who != "" {
				story = []string{who + " may be elected and lacks an acknowledged commit"}
			}
		})
	}
	if story != nil {
		for at := int32(len(worlds) - 1); at > 0; at = parents[at] {
			story = append([]string{worlds[parents[at]].describeMove(worlds[at])}, story...)
		}
	}
	return len(worlds), story
}

// describeMove says what led from one world to the next.
func (w *world) describeMove(next world) (text string) {
	w.moves(func(m *move) {
		if m.to == next {
			text = memberName(m.who) + " " + m.what + "\n\t" + next.String()
		}
	})
	return text
}

// pickMove returns the move that a random number (lot) selects. The number ranks the moves by their
// names, so it mostly picks the same one after earlier moves were left out. That lets a failure
// shrink.
func (w *world) pickMove(lot uint64) move {
	rng := rand.New(rand.NewPCG(lot, 0))
	next, rare := move{what: "nothing happens", who: -1, to: *w}, rng.IntN(20) == 0
	if rng.IntN(60) == 0 {
		next.to.wish, next.what = wishes[rng.IntN(len(wishes))], "there is another wish"
		return next
	}
	var best, last uint64
	var ranks rand.PCG
	w.moves(func(m *move) {
		if m.what == stepDuringStall {
			return
		}
		if id := uint64(crc32.ChecksumIEEE([]byte(m.what))) + uint64(m.who+1); id != last {
			last = id
			ranks.Seed(lot, id)
		}
		if rank := ranks.Uint64(); m.rare == rare && rank >= best {
			best, next = rank, *m
		}
	})
	return next
}

// randomWalk makes random moves, including changes of the wish, as long as each returns true.
func randomWalk(members int, seed uint64, each func(w world, by move) bool) {
	rng := rand.New(rand.NewPCG(seed, 0))
	w := initialWorld(members, wishes[rng.IntN(len(wishes))])
	for range 300 {
		next := w.pickMove(rng.Uint64())
		if w = next.to; !each(w, next) {
			return
		}
	}
}

// findLossByWalk searches a random walk for a lost commit, and returns the moves to it.
func findLossByWalk(members int, seed uint64) (story []string) {
	lost := false
	randomWalk(members, seed, func(w world, by move) bool {
		story = append(story, memberName(by.who)+" "+by.what+"\n\t"+w.String())
		if who := w.unsafeCandidate(); who != "" {
			story, lost = append(story, who+" may be elected and lacks an acknowledged commit"), true
		}
		return !lost
	})
	if !lost {
		return nil
	}
	return story
}
