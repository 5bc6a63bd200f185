package pgmodel

import (
	"slices"
	"time"

	"github.com/tanist-ha/tanist/postgres"
)

// Neither end of a stream notices a cut link or a lost host. Each shows the stream as it was last,
// and commits wait for such a standby, until a timeout or until the other end can be reached again.

// linkTimeout is the default of wal_receiver_timeout and wal_sender_timeout.
const linkTimeout = time.Minute

// silentAfter is how long a WAL receiver has had no message when it is shown as silent.
const silentAfter = 2 * time.Second

// deadLinks are the streams that a server shows although nothing moves through them.
type deadLinks struct {
	up         *deadLink  // that of its WAL receiver; nil if none
	down       []deadLink // those of its WAL senders
	poweredOff bool       // its own host was lost, and it was not started since
}

type deadLink struct {
	peer          *Server
	host          string // where the peer was when the link died
	until         time.Time
	flush, replay postgres.LSN // as the standby last confirmed them
}

// loseLink ends the stream of a standby without telling either end.
func (s *Server) loseLink() {
	if !s.streaming {
		return
	}
	up, until := s.set.server(s.upstream), s.host.Now().Add(linkTimeout)
	s.streaming, s.links.up = false, &deadLink{peer: up, host: s.upstream, until: until}
	up.links.down = append(up.links.down, deadLink{s, s.host.Name(), until, s.walEnd(), s.replayPosition()})
}

// receiverIsSilent is true only for a dead link. A real receiver is also silent while its upstream
// writes nothing.
func (s *Server) receiverIsSilent() bool {
	l := s.links.up
	return l != nil && !s.streaming && !s.host.Now().Before(l.until.Add(silentAfter-linkTimeout))
}

// dropDeadLinks forgets the streams whose end the server has noticed.
func (s *Server) dropDeadLinks() {
	noticed := func(l deadLink) bool {
		return s.pid == 0 || !s.host.Now().Before(l.until) || !l.peer.links.poweredOff && s.host.Reaches(l.host)
	}
	if l := s.links.up; l != nil && noticed(*l) {
		s.links.up = nil
	}
	s.links.down = slices.DeleteFunc(s.links.down, noticed)
}
