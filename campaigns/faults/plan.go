//go:build linux

package faults

import (
	"math/rand/v2"
	"slices"
	"time"
)

// planned is one fault of a round.
type planned struct {
	Kind  string
	Node  int           // 0: the node that leads when the round begins; 1 and 2: the others
	After time.Duration // delay from the start of the round
	For   time.Duration
	Roll  int // decides what the kind leaves open: which process, which setting
}

// round is what happens between two healthy states of the cluster.
type round struct {
	N         int // from 1
	Faults    []planned
	Archive   bool // the cluster has one
	Restarted bool // the agents are killed and restarted first, and adopt their servers
}

// roundsPerCluster is the number of rounds that are played on one cluster.
const roundsPerCluster = 30

// planRounds draws rounds until they have the given number of faults. The same seed gives the same
// rounds, and more faults only add rounds at the end. Each kind occurs once before any kind
// repeats.
func planRounds(seed uint64, faults int, kinds []kind) []round {
	r := rand.New(rand.NewPCG(seed, 0))
	pool := kindPool{r: r, kinds: kinds}
	var rounds []round
	for played := 0; played < faults; {
		n := len(rounds) + 1
		first := pool.next(func(kind) bool { return true })
		next := round{
			N:         n,
			Archive:   (n-1)/roundsPerCluster%2 == 1,
			Restarted: r.IntN(3) == 0,
			Faults:    []planned{drawFault(r, *first)},
		}
		if r.IntN(2) == 0 {
			second := pool.next(func(k kind) bool { return canShareRound(*first, k) })
			if second != nil {
				next.Faults = append(next.Faults, drawSecondFault(r, *first, next.Faults[0], *second))
				// Lose the disk first, while other nodes have all its rows, and not right after a
				// change of leader.
				if second.component == dataDirs {
					next.Faults[0].After, next.Faults[1].After = next.Faults[1].After, 0
				}
			}
		}
		played += len(next.Faults)
		rounds = append(rounds, next)
	}
	return rounds
}

// drawSecondFault draws a fault that begins while the cluster handles the first one.
func drawSecondFault(r *rand.Rand, k kind, first planned, other kind) planned {
	f := drawFault(r, other)
	f.After = drawDuration(r, durationRange{0, 3 * time.Second})
	if needDifferentNodes(k, other) && f.Node == first.Node {
		f.Node = (f.Node + 1) % clusterSize
	}
	return f
}

// kindPool hands out kinds in random order, without repetition until all are used.
type kindPool struct {
	r     *rand.Rand
	kinds []kind
	left  []kind
}

// next returns the next kind that fits, or nil if none of the remaining ones does.
func (d *kindPool) next(fits func(kind) bool) *kind {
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

// clusterSize is the number of nodes of a cluster.
const clusterSize = 3

// drawFault draws a fault of kind k. Half of the faults hit the leader, and the others a random
// node.
func drawFault(r *rand.Rand, k kind) planned {
	f := planned{Kind: k.name, Roll: r.IntN(1 << 16)}
	if r.IntN(2) == 0 {
		f.Node = r.IntN(clusterSize)
	}
	if len(k.durations) > 0 {
		f.For = drawDuration(r, k.durations[r.IntN(len(k.durations))])
	}
	return f
}

func drawDuration(r *rand.Rand, s durationRange) time.Duration {
	return (s.from + time.Duration(r.Int64N(int64(s.to-s.from)))).Round(time.Millisecond)
}
