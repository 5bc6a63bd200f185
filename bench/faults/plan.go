//go:build linux

package faults

import (
	"math/rand/v2"
	"slices"
	"time"
)

// fault is one planned fault.
type fault struct {
	Kind  string
	Node  int           // 0: the node that leads when the round begins; 1 and 2: the others
	After time.Duration // the round's begin
	For   time.Duration
	Roll  int // decides what the kind leaves open: which process, which setting
}

// round is what happens between two moments in which all is well.
type round struct {
	N         int // from 1
	Faults    []fault
	Archive   bool // the cluster has one
	Restarted bool // the agents were killed and started again before: they have adopted their servers
}

// chapter is the number of rounds that are played on one cluster.
const chapter = 30

// plan draws rounds until they have so many faults. The same seed gives the same rounds, and more
// faults only add rounds at the end. Kinds are dealt like cards: each comes once before one comes
// again.
func plan(seed uint64, faults int, kinds []kind) []round {
	r := rand.New(rand.NewPCG(seed, 0))
	cards := deck{r: r, kinds: kinds}
	var rounds []round
	for played := 0; played < faults; {
		n := len(rounds) + 1
		first := cards.deal(func(kind) bool { return true })
		next := round{N: n, Archive: (n-1)/chapter%2 == 1, Restarted: r.IntN(3) == 0, Faults: []fault{draw(r, *first)}}
		if r.IntN(2) == 0 {
			second := cards.deal(func(k kind) bool { return together(*first, k) })
			if second != nil {
				next.Faults = append(next.Faults, beside(r, *first, next.Faults[0], *second))
				// a disk is lost while others have all that it had, not in the moment after a
				// change of the leader
				if second.hits == data {
					next.Faults[0].After, next.Faults[1].After = next.Faults[1].After, 0
				}
			}
		}
		played += len(next.Faults)
		rounds = append(rounds, next)
	}
	return rounds
}

// beside draws the second fault of a round. It comes while the cluster deals with the first.
func beside(r *rand.Rand, k kind, first fault, other kind) fault {
	f := draw(r, other)
	f.After = within(r, span{0, 3 * time.Second})
	if apart(k, other) && f.Node == first.Node {
		f.Node = (f.Node + 1) % nodes
	}
	return f
}

// deck deals kinds.
type deck struct {
	r     *rand.Rand
	kinds []kind
	left  []kind
}

// deal returns the next kind that fits; nil: none of those left does.
func (d *deck) deal(fits func(kind) bool) *kind {
	if len(d.left) == 0 {
		for _, i := range d.r.Perm(len(d.kinds)) {
			d.left = append(d.left, d.kinds[i])
		}
	}
	i := slices.IndexFunc(d.left, fits)
	if i < 0 {
		return nil
	}
	k := d.left[i]
	d.left = slices.Delete(d.left, i, i+1)
	return &k
}

// nodes of a cluster.
const nodes = 3

// draw makes a fault. Every second one hits the leader.
func draw(r *rand.Rand, k kind) fault {
	f := fault{Kind: k.name, Roll: r.IntN(1 << 16)}
	if r.IntN(2) == 0 {
		f.Node = r.IntN(nodes)
	}
	if len(k.lasts) > 0 {
		f.For = within(r, k.lasts[r.IntN(len(k.lasts))])
	}
	return f
}

func within(r *rand.Rand, s span) time.Duration {
	return (s.from + time.Duration(r.Int64N(int64(s.to-s.from)))).Round(time.Millisecond)
}
