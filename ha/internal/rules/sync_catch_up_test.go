package rules

import (
	"testing"
	"time"

	"github.com/tanist-ha/tanist/ha/internal/settings"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/ha/synchronous"
	"github.com/tanist-ha/tanist/postgres"
)

// TestVoterWithoutAStreamOpensARecoveredServer has a voter that does not reconnect, as a delayed
// one. The first observation has read pg_control before the recovery.
func TestVoterWithoutAStreamOpensARecoveredServer(t *testing.T) {
	const before, recovered = 100, 5000
	for name, tt := range map[string]struct {
		has      postgres.LSN
		timeline postgres.Timeline // of the server; its checkpoint is on the first
		want     bool
	}{
		"it has all commits":                  {recovered, 1, true},
		"it may lack one":                     {recovered - 1, 1, false},
		"the checkpoint precedes a promotion": {recovered, 2, false},
	} {
		t.Run(name, func(t *testing.T) {
			p := loadedPrimary(settings.SyncSettings{Mode: synchronous.Priority}, "b")
			p.disconnect("b")
			p.end = recovered
			for _, checkpoint := range []postgres.LSN{before, recovered} {
				p.now = p.now.Add(time.Second)
				seen := postgres.Observation{Postmaster: &postgres.Postmaster{PID: 1}, SQL: p.facts(), Held: true}
				seen.SQL.Timeline = tt.timeline
				seen.Control = &postgres.Control{
					State: postgres.ControlInProduction, Timeline: 1, Checkpoint: checkpoint,
				}
				p.v = state.Fold(p.now, p.v, state.Observed{Sent: p.now, Observation: seen})
			}
			answer := state.PeerAnswer{Reachable: true, Position: postgres.Position{Timeline: 1, LSN: tt.has}}
			p.v.Peers = map[string]state.PeerView{"b": {AskedAt: p.now, At: p.now, Answer: answer}}
			if got := syncStandbysCaughtUp(p.now, &p.v); got != tt.want {
				t.Errorf("the server may open: %t, want %t", got, tt.want)
			}
		})
	}
}
