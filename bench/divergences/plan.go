//go:build linux

package divergences

import (
	"fmt"
	"math/rand/v2"
)

// How the old leader is lost, and whose WAL from the time of the fork is recycled before it comes
// back.
const (
	crash = "crash under load"
	cut   = "network cut"

	onOld = "old leader"
	onNew = "new leader"
)

// perCluster is how many rounds in a row use one cluster. Every second cluster has an archive.
const perCluster = 10

// plan is what happens in a round. It depends on the seed and the round's number alone.
type plan struct {
	Seed     uint64
	Round    int
	Archive  bool
	Cause    string
	Lost     int    // transactions that only the old leader has, at least
	Later    int    // transactions of the new leader before the old one is back
	Recycled string `json:",omitempty"`
	// the new leader's host is killed when it has sent so many bytes of the copy; 0: never
	KillAfter int64 `json:",omitempty"`
}

func newPlan(seed uint64, round int) plan {
	rng := rand.New(rand.NewPCG(seed, uint64(round)))
	p := plan{
		Seed: seed, Round: round, Archive: round/perCluster%2 == 1,
		Cause:    []string{crash, cut}[rng.IntN(2)],
		Lost:     1 + rng.IntN(100),
		Later:    1 + rng.IntN(100),
		Recycled: []string{"", "", onOld, onNew}[rng.IntN(4)],
	}
	if rng.IntN(4) == 0 {
		p.KillAfter = 100<<10 + rng.Int64N(4<<20)
	}
	return p
}

func (p plan) String() string {
	text := fmt.Sprintf("round %d: %s", p.Round, p.Cause)
	if p.Archive {
		text += ", archive"
	}
	if p.Recycled != "" {
		text += ", WAL recycled on the " + p.Recycled
	}
	if p.KillAfter > 0 {
		text += fmt.Sprintf(", source killed after %d kB", p.KillAfter>>10)
	}
	return text
}
