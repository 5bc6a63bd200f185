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
	pid           int          // of a sender that holds its slot; see Faults.LateRetransmission
}

// loseLink ends the stream of a standby without telling either end.
func (s *Server) loseLink() {
	if !s.streaming {
		return
	}
	up, until := s.set.server(s.upstream), s.host.Now().Add(linkTimeout)
	s.streaming, s.links.up = false, &deadLink{peer: up, host: s.upstream, until: until}
	up.links.down = append(up.links.down, deadLink{s, s.host.Name(), until, s.walEnd(), s.replayPosition(), 0})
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
		isAnswered := l.pid == 0 && !l.peer.links.poweredOff && s.host.Reaches(l.host)
		return s.pid == 0 || !s.host.Now().Before(l.until) || isAnswered
	}
	if l := s.links.up; l != nil && noticed(*l) {
		s.links.up = nil
	}
	s.links.down = slices.DeleteFunc(s.links.down, noticed)
}

// keepSenderOf lets the sender of a standby that has lost power hold its slot, under that fault.
func (s *Server) keepSenderOf(standby *Server) {
	for i := range s.links.down {
		if l := &s.links.down[i]; s.Faults.LateRetransmission && l.peer == standby {
			l.pid = s.set.newPID()
		}
	}
}

// slotHolder is the pid of the sender that keeps a standby from streaming, or 0.
func (s *Server) slotHolder(standby string) int {
	i := slices.IndexFunc(s.links.down, func(l deadLink) bool { return l.host == standby && l.pid != 0 })
	if i < 0 {
		return 0
	}
	return s.links.down[i].pid
}

// observeHeldSlots adds such senders' pids, and their slots. The model shows no other slots.
func (s *Server) observeHeldSlots(f *postgres.SQLFacts) {
	for i := range f.Senders {
		x := &f.Senders[i]
		if x.PID = s.slotHolder(x.Application); x.PID != 0 {
			slot := postgres.Slot{Name: postgres.SlotName(x.Application), Physical: true, Active: true}
			f.Slots = append(f.Slots, slot)
		}
	}
}

func (j *Job) endSender() {
	j.after(time.Millisecond, 20*time.Millisecond, func() {
		links := &j.s.links
		links.down = slices.DeleteFunc(links.down, func(l deadLink) bool { return l.pid == j.task.Sender })
		j.done(postgres.Outcome{})
	})
}
