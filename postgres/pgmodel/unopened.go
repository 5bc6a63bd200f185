package pgmodel

import "github.com/tanist-ha/tanist/postgres"

// A standby that starts under Faults.Overflow becomes consistent, streams and can be promoted, but
// admits nobody. Only a stream after the end of the fault opens it.

// awaitSnapshot takes the place of finishStart for such a standby.
func (s *Server) awaitSnapshot() {
	s.isUnopened, s.isFreshCopy, s.lacksSlots, s.neverConsistent = true, false, false, false
	s.replay()
}

// openIfSnapshotArrives is called when a standby has received what its upstream has.
func (s *Server) openIfSnapshotArrives() {
	if s.isUnopened && s.streaming && !s.Faults.Overflow {
		s.isUnopened, s.ready, s.readyAt = false, true, s.host.Now()
	}
}

// observeUnopened adds what the files of such a standby show.
func (s *Server) observeUnopened(o *postgres.Observation) {
	if !s.isUnopened || s.stopping {
		return
	}
	o.Unopened = &postgres.SQLFacts{
		InRecovery: true, Timeline: s.tl, Replayed: s.walEnd(), AwaitsWAL: true, ServerVersion: 150000,
		SynchronousStandbyNames: s.sync.shown, SyncSettled: s.sync.shown == s.sync.effective,
	}
	o.Ails = append(o.Ails, postgres.Ailment{Kind: postgres.StandbyUnopened, Cause: "it admits no clients"})
}
