package ha_test

import (
	"testing"
	"time"

	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/postgres"
)

// An observation may see an immediate shutdown before the exit is told. It is no crash then either.
func TestShutdownIsObservedFirst(t *testing.T) {
	now := time.Now()
	for _, outside := range []bool{true, false} {
		var v ha.View
		v.Local.Known, v.Local.Obs.Postmaster = true, &postgres.Postmaster{PID: 7}
		v = ha.Fold(now, v, ha.Observed{Sent: now, Observation: postgres.Observation{StoppedOutside: outside}})
		if waits := !v.Local.Halted.IsZero(); waits != outside {
			t.Errorf("stopped outside: %v; the next start waits: %v", outside, waits)
		}
	}
}
