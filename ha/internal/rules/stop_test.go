package rules

import (
	"testing"
	"time"

	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/ha/synchronous"
	"github.com/tanist-ha/tanist/postgres"
)

func TestUnfinishedCheckpointLimitsTheLastOne(t *testing.T) {
	for id, want := range []time.Duration{0, minStopStall} {
		v := syncLeader()
		c := &v.Internal.Checkpoint
		c.ID, c.Action.BeforeStop = uint64(id), true
		if got := withStopLimits(time.Now(), v, postgres.Task{}).CheckpointStall; got != want {
			t.Errorf("checkpoint %d: the shutdown checkpoint may stall for %v, want %v", id, got, want)
		}
	}
}

func TestStopLimits(t *testing.T) {
	const s = time.Second
	for name, tt := range map[string]struct {
		ttl, configured time.Duration
		lease           state.LeaseState
		stop, stall     time.Duration
	}{
		"a short ttl":          {3 * s, 0, state.LeaseHeld, 0, 30 * s},
		"a long ttl":           {60 * s, 0, state.LeaseHeld, 0, 60 * s},
		"primary_stop_timeout": {30 * s, 10 * s, state.LeaseHeld, 10 * s, 0},
		"a standby":            {30 * s, 10 * s, state.LeaseNone, 0, 30 * s},
	} {
		for _, mode := range []synchronous.Mode{synchronous.Off, synchronous.Priority} {
			v := syncLeader()
			v.Settings.Sync.Mode, v.Lease.State, v.Local.Obs.Revision = mode, tt.lease, postgres.Revision1
			v.Settings.TTL, v.Settings.PrimaryStopTimeout = tt.ttl, tt.configured
			got := withStopLimits(time.Now(), v, postgres.Task{})
			if got.StopTimeout != tt.stop || got.StallTimeout != tt.stall || !got.By.IsZero() {
				t.Errorf("%s, mode %s: %+v", name, mode, got)
			}
		}
	}
}
