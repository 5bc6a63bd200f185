package state

import (
	"time"

	"github.com/tanist-ha/tanist/postgres"
)

// foldStalled notes since when the standby is stalled, and forgets what its progress has disproved.
// before is the last observation.
func foldStalled(now time.Time, v *View, before *postgres.SQLFacts) {
	l, s := &v.Local, v.Local.Obs.SQL
	moved := s != nil && before != nil && (s.Replayed != before.Replayed || s.Position() != before.Position())
	if moved || l.NotStreaming.IsZero() {
		l.Stalled = time.Time{}
	}
	if s == nil {
		return
	}
	if l.Stalled.IsZero() && !l.NotStreaming.IsZero() && s.AwaitsWAL {
		l.Stalled = now
	}
	if moved && s.Replication() == "streaming" && before.Replication() == "streaming" {
		v.Rejoin.Restarts = 0
	}
	if s.Restores || s.Position().LSN > v.Rejoin.Gone {
		v.Rejoin.Gone = 0
	}
}
