//go:build linux

package divergences

import (
	"fmt"
	"math/rand/v2"
)

// How the old leader is lost, and which server recycles the WAL of the fork before the old leader
// returns.
const (
	causeCrash      = "crash under load"
	causeNetworkCut = "network cut"

	recycledOnOld = "old leader"
	recycledOnNew = "new leader"
)

// roundsPerCluster is how many consecutive rounds use one cluster. Every second cluster has an
// archive.
const roundsPerCluster = 10

// plan describes a round. It depends only on the seed and the round's number.
type plan struct {
	Seed     uint64
	Round    int
	Archive  bool
	Cause    string
	Lost     int    // transactions that only the old leader has, at least
	Later    int    // transactions of the new leader before the old one is back
	Recycled string `json:",omitempty"`
	// KillAfter is the number of copied bytes after which the new leader's host is killed; 0 for
	// never.
	KillAfter int64 `json:",omitempty"`
}

func newPlan(seed uint64, round int) plan {
	rng := rand.New(rand.NewPCG(seed, uint64(round)))
	p := plan{
		Seed: seed, Round: round, Archive: round/roundsPerCluster%2 == 1,
		Cause:    []string{causeCrash, causeNetworkCut}[rng.IntN(2)],
		Lost:     1 + rng.IntN(100),
		Later:    1 + rng.IntN(100),
		Recycled: []string{"", "", recycledOnOld, recycledOnNew}[rng.IntN(4)],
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
