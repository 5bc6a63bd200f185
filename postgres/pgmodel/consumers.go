package pgmodel

import "github.com/tanist-ha/tanist/postgres"

// noteOwnWAL records, before a start, that the server last ran as a primary.
func (s *Server) noteOwnWAL() {
	if s.state != postgres.ControlArchiveRecovery && s.state != postgres.ControlShutDownInRecovery {
		s.hasOwnWAL = !s.lacksSlots && !s.closed // no client has used a cluster that was never opened
	}
}

// DecodeOwnWAL lets the consumer of a failover slot read. It reports whether the consumer got WAL
// that no other server is known to have: in recovery, such a slot waits for no standby.
func (s *Server) DecodeOwnWAL() bool {
	if !s.set.FailoverSlot || !s.hasOwnWAL || !s.acceptsConnections() || !s.inRecovery || s.isHeld || s.closed {
		return false
	}
	s.hasOwnWAL = false
	return true
}
