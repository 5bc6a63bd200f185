package hatest

import (
	"testing"
	"time"
)

// TestPunctual checks that no node sleeps longer than its rules allow. An action starts when it is
// due, and not at the next heartbeat.
func TestPunctual(t *testing.T) {
	t.Parallel()
	for _, p := range []Profile{Everything, Planned, Lingering, Late, Founding, Failsafe, Watched, Wiped, Stuck, Odd} {
		options := func(uint64) Options { return Options{Profile: p, Punctual: true, Faults: 3 * time.Minute} }
		runSeeds(1, max(seedCount()/200, 2), options, func(seed uint64, r Result) bool {
			if r.Violation != "" {
				t.Errorf("profile %q, seed %d: %s", p, seed, r.Violation)
			}
			return false
		})
	}
}
