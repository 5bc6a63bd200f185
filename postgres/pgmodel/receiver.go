package pgmodel

import (
	"github.com/tanist-ha/tanist/postgres"
)

// follow points the server at another.
func (s *Server) follow(up *postgres.Upstream) {
	s.upstream, s.slot, s.onlyPrimary, s.streaming = "", "", false, false
	s.links.up = nil
	if up != nil {
		s.application = up.Application
		s.upstream, s.slot, s.onlyPrimary = up.Host, up.Slot, up.Primary
		s.hasOwnWAL = false
	}
}

// Receive lets the WAL receiver of a standby, and of one that starts, get what is there now.
func (s *Server) Receive() {
	s.dropDeadLinks()
	if s.unconfirmed != 0 && s.Acknowledges(s.unconfirmed) {
		s.unconfirmed = 0
	}
	if s.pid == 0 || (!s.ready && !s.isUnopened && s.onConsistent == nil) || !s.inRecovery || s.stopping {
		return
	}
	if s.host.Frozen() || s.recordsToReread() > 0 {
		return
	}
	up := s.set.server(s.upstream)
	reached := up != nil && s.host.Reaches(s.upstream)
	switch {
	case !s.streaming && !s.startsReceiver(reached && s.canConnectTo(up, false)):
	case !reached:
		s.loseLink()
	case !up.host.Frozen():
		s.streamFrom(up)
		s.openIfConsistent()
		s.openIfSnapshotArrives()
	}
}

// drain lets the standbys that stream from the server have all that it wrote: it waits for them
// before its postmaster ends.
func (s *Server) drain() {
	for _, o := range s.set.servers {
		if o.StreamsFrom(s) && o.pid != 0 && !o.stopping && o.host.Reaches(s.host.Name()) && !o.host.Frozen() {
			o.streamFrom(s)
		}
	}
}

// streamFrom is what the WAL receiver gets now: all that the upstream has, if PostgreSQL lets it
// stream.
func (s *Server) streamFrom(up *Server) {
	wasStreaming := s.streaming
	s.streaming = s.canConnectTo(up, wasStreaming)
	if !s.streaming || (wasStreaming && s.tl == up.tl && s.walEnd() == up.walEnd()) {
		return // refused, or nothing is new, and what is here was compared when it came
	}
	for s.streaming {
		requested := s.timelineAt(s.walEnd())
		if s.streaming = requested == up.tl || (requested < up.tl && s.fetchHistories(requested, up)); !s.streaming {
			// "highest timeline of the primary is behind recovery timeline", or the upstream lacks
			// a history file.
			return
		}
		if requested == up.tl {
			// It requests its current segment from the start, so it streams even if it is ahead.
			if s.streaming = segmentStart(s.walEnd()) <= up.walEnd() && up.hasWALFrom(s.walEnd()); s.streaming {
				s.receive(up, up.walEnd())
			}
			return
		}
		point, ok := up.history.SwitchPoint(requested)
		if s.streaming = ok && segmentStart(s.walEnd()) <= point && up.hasWALFrom(s.walEnd()); !s.streaming {
			return // "not in this server's history", or "has already been removed"
		}
		if s.walEnd() < point {
			s.receive(up, point)
		}
		s.rescan()
		s.streaming = s.timelineAt(s.walEnd()) != requested
	}
}

// canConnectTo reports whether a WAL receiver can connect to the upstream.
func (s *Server) canConnectTo(up *Server, wasStreaming bool) bool {
	switch {
	case s.host.Now().Before(s.retryAt), up.slotHolder(s.host.Name()) != 0:
		return false
	case s.onlyPrimary && up.inRecovery:
		return false
	case up.pid == 0 || up.dir != postgres.DataDirReady || up.sysid != s.sysid || up.closed:
		return false
	case up.stopping || up.Faults.RefusesSessions:
		return wasStreaming // a clean shutdown keeps serving the standbys that stream already
	}
	return up.ready
}

// fetchHistories copies the missing history files, from timeline from up to the upstream's
// timeline. It fails at the first one that the upstream lacks.
func (s *Server) fetchHistories(from postgres.Timeline, up *Server) bool {
	for t := max(from, 2); t <= up.tl; t++ {
		if _, here := s.historyFiles[t]; here {
			continue
		}
		h, there := up.historyFiles[t]
		if !there {
			return false
		}
		s.historyFiles[t] = h
	}
	return true
}

// needsRemovedWAL reports whether the upstream lacks the WAL after t.End, or a history file that
// the receiver asks for first.
func (s *Server) needsRemovedWAL(up *Server, t postgres.Task) bool {
	for tl := max(t.Timeline, 2); tl < up.tl; tl++ {
		_, here := s.historyFiles[tl]
		if _, there := up.historyFiles[tl]; !here && !there {
			return true
		}
	}
	return !up.hasWALFrom(t.End)
}

// receive appends what the upstream has up to a position.
func (s *Server) receive(up *Server, to postgres.LSN) {
	i := len(up.wal)
	for i > 0 && up.wal[i-1].lsn > s.walEnd() {
		i--
	}
	for ; i < len(up.wal) && up.wal[i].lsn <= to; i++ {
		s.wal = append(s.wal, up.wal[i])
		s.recovery.received = s.walEnd() // records that are sent again do not move it
	}
	s.updateTimeline()
	s.replay()
	s.checkPrefix(up)
}

// openIfConsistent lets a starting standby accept connections once it has replayed enough to be
// consistent. Until then it keeps requesting WAL from its upstream, without a timeout.
func (s *Server) openIfConsistent() {
	if f := s.onConsistent; f != nil && s.walEnd() >= s.minRecovery.LSN {
		s.onConsistent = nil
		f()
	}
}
