package pgmodel

import (
	"slices"

	"github.com/tanist-ha/tanist/postgres"
)

// follow points the server at another.
func (s *Server) follow(up *postgres.Upstream) {
	s.upstream, s.slot, s.onlyPrimary, s.streaming = "", "", false, false
	s.links.up = nil
	if up != nil {
		s.upstream, s.slot, s.onlyPrimary = up.Host, up.Slot, up.Primary
	}
}

// Receive lets the WAL receiver of a standby, and of one that starts, get what is there now.
func (s *Server) Receive() {
	s.dropDeadLinks()
	if s.unconfirmed != 0 && s.Acknowledges(s.unconfirmed) {
		s.unconfirmed = 0
	}
	if s.pid == 0 || (!s.ready && s.awaited == nil) || !s.inRecovery || s.stopping || s.host.Frozen() || s.unread() > 0 {
		return
	}
	up := s.set.server(s.upstream)
	reached := up != nil && s.host.Reaches(s.upstream)
	switch {
	case !s.streaming && !s.startsReceiver(reached && s.answers(up, false)):
	case !reached:
		s.loseLink()
	case !up.host.Frozen():
		s.pull(up)
		s.proceed()
	}
}

// drain lets the standbys that stream from the server have all that it wrote: it waits for them
// before its postmaster ends.
func (s *Server) drain() {
	for _, o := range s.set.servers {
		if o.StreamsFrom(s) && o.pid != 0 && !o.stopping && o.host.Reaches(s.host.Name()) && !o.host.Frozen() {
			o.pull(s)
		}
	}
}

// feeds reports whether any standby streams from the server.
func (s *Server) feeds() bool {
	return slices.ContainsFunc(s.set.servers, func(o *Server) bool { return o.StreamsFrom(s) })
}

// pull is what the WAL receiver gets now: all that the upstream has, if PostgreSQL lets it stream.
func (s *Server) pull(up *Server) {
	was := s.streaming
	s.streaming = s.answers(up, was)
	if !s.streaming || (was && s.tl == up.tl && s.end() == up.end()) {
		return // refused, or nothing is new, and what is here was compared when it came
	}
	for s.streaming {
		ask := s.timelineAt(s.end())
		if s.streaming = ask == up.tl || (ask < up.tl && s.fetchHistories(ask, up)); !s.streaming {
			return // "highest timeline of the primary is behind recovery timeline", or a history file is missing there
		}
		if ask == up.tl {
			// It asks for the segment that it is in from its begin on, and so it streams even if it
			// is ahead.
			if s.streaming = segment(s.end()) <= up.end() && up.keeps(s.end()); s.streaming {
				s.receive(up, up.end())
			}
			return
		}
		point, ok := up.history.SwitchPoint(ask)
		if s.streaming = ok && segment(s.end()) <= point && up.keeps(s.end()); !s.streaming {
			return // "not in this server's history", or "has already been removed"
		}
		if s.end() < point {
			s.receive(up, point)
		}
		s.rescan()
		s.streaming = s.timelineAt(s.end()) != ask
	}
}

// answers reports whether a WAL receiver can connect to the upstream.
func (s *Server) answers(up *Server, was bool) bool {
	switch {
	case s.host.Now().Before(s.retryAt):
		return false
	case s.onlyPrimary && up.inRecovery:
		return false
	case up.pid == 0 || up.dir != postgres.DataDirReady || up.sysid != s.sysid || up.closed:
		return false
	case up.stopping:
		return was // an orderly stop goes on with who streams
	}
	return up.ready
}

// fetchHistories copies the history files of all numbers from one to the upstream's timeline that
// are not there yet. It fails at the first that the upstream lacks.
func (s *Server) fetchHistories(from postgres.Timeline, up *Server) bool {
	for t := max(from, 2); t <= up.tl; t++ {
		if _, here := s.files[t]; here {
			continue
		}
		h, there := up.files[t]
		if !there {
			return false
		}
		s.files[t] = h
	}
	return true
}

// needsWhatIsGone reports whether the upstream lacks the WAL after t.End, or a history file that
// the receiver asks for first.
func (s *Server) needsWhatIsGone(up *Server, t postgres.Task) bool {
	for tl := max(t.Timeline, 2); tl < up.tl; tl++ {
		_, here := s.files[tl]
		if _, there := up.files[tl]; !here && !there {
			return true
		}
	}
	return !up.keeps(t.End)
}

// receive appends what the upstream has up to a position.
func (s *Server) receive(up *Server, to postgres.LSN) {
	i := len(up.log)
	for i > 0 && up.log[i-1].lsn > s.end() {
		i--
	}
	for ; i < len(up.log) && up.log[i].lsn <= to; i++ {
		s.log = append(s.log, up.log[i])
		s.recovery.received = s.end() // what it is sent again does not move it
	}
	s.arrive()
	s.replay()
	s.checkPrefix(up)
}

// proceed lets clients into a standby that starts, once it has replayed all that makes its data
// consistent. Until then it asks its upstream for more, for ever.
func (s *Server) proceed() {
	if f := s.awaited; f != nil && s.end() >= s.minRecovery.LSN {
		s.awaited = nil
		f()
	}
}
