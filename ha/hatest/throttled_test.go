package hatest

import (
	"testing"
	"time"

	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/ha/internal/state"
)

// The invariants hold while every node uses the longest timeouts of one that is short of CPU time.
//
//tier:slow
func TestThrottledTimeoutsKeepTheInvariants(t *testing.T) {
	throttle := func(v *ha.View) {
		d := &v.Internal.Delays
		for i := range d.Latest {
			d.Latest[i] = state.Delay{At: d.Due, By: time.Second}
		}
	}
	options := func(uint64) Options { return Options{Mutant: Mutant{View: throttle}} }
	runSeeds(1, seedCount(), options, func(seed uint64, r Result) bool {
		if r.Violation != "" {
			t.Errorf("seed %d: %v", seed, r.Violation)
		}
		return false
	})
}
