package hatest

import "testing"

// TestReadersChangeNoHistory plays histories with and without monitors: three in a short run, and
// some of each profile in a long one.
//
//tier:slow
func TestReadersChangeNoHistory(t *testing.T) {
	t.Parallel()
	for _, p := range profiles {
		n := seedsForProfile(p) / 200
		if p == Everything || p == Mixed || p == Synchronous {
			n++
		}
		for seed := *firstFlag; seed < *firstFlag+n; seed++ {
			if !isUnchangedByReaders(Options{Seed: seed, Profile: p}) {
				t.Errorf("seed %d, profile %q: monitors change the history", seed, p)
			}
		}
	}
}

//tier:slow
func TestReaderThatCountsAsTheNodeIsCaught(t *testing.T) {
	t.Parallel()
	for seed := range uint64(50) {
		if !isUnchangedByReaders(Options{Seed: seed + 1, Profile: Mixed, defect: readerCountsAsNode}) {
			return
		}
	}
	t.Errorf("no history shows that %s", readerCountsAsNode)
}

func isUnchangedByReaders(o Options) bool {
	swapped := o
	swapped.swapsReaders = true
	return Run(o).Hash == Run(swapped).Hash
}
