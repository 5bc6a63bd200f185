package hatest

import (
	"testing"
	"time"
)

// TestPunctual plays histories in which no node may rest for longer than its rules: what falls due
// is done in that moment, and not at the next heartbeat.
func TestPunctual(t *testing.T) {
	t.Parallel()
	for _, p := range []Profile{Everything, Planned, Lingering, Late, Founding, Failsafe, Watched, Wiped, Stuck, Odd} {
		sweep(1, max(seeds()/200, 2), func(uint64) Options { return Options{Profile: p, Punctual: true, Faults: 3 * time.Minute} }, func(seed uint64, r Result) bool {
			if r.Violation != "" {
				t.Errorf("profile %q, seed %d: %s", p, seed, r.Violation)
			}
			return false
		})
	}
}
