package pgmodel

import (
	"time"

	"github.com/tanist-ha/tanist/postgres"
)

// The startup process of a standby replays WAL, and starts or repoints the WAL receiver only when
// it needs more. So a standby that is paused, replays what it has, or waits for the archive does
// neither. It has no receive position before its first receiver.

// recovery is the state of the startup process.
type recovery struct {
	received   postgres.LSN // the receive position; 0: no receiver was started yet
	replayed   postgres.LSN // the replay has reached this, whatever Faults.Unapplied says
	pausedAt   postgres.LSN // where somebody has paused the replay; 0: nobody has
	rereadEnds time.Time    // until when it replays the WAL that it had before its start
	catchUpEnd time.Time    // when it has replayed enough to connect; zero: it is not about to
	repoint    func()       // what it does with a new upstream when the pause ends; nil: nothing
}

// replayStep is the time in which a standby that is behind replays one record.
const replayStep = 50 * time.Millisecond

// beginReread lets a standby that has just started replay its own WAL for as long as Faults.Reread
// says.
func (s *Server) beginReread() {
	if s.recovery.rereadEnds = s.readyAt.Add(s.Faults.Reread); s.Faults.Reread > 0 {
		s.recovery.replayed = s.end()
	}
}

// unread is the number of records that a restarted standby has still to replay.
func (s *Server) unread() int {
	if !s.inRecovery || !s.ready {
		return 0
	}
	left := s.recovery.rereadEnds.Sub(s.host.Now())
	return min(max(int((left+replayStep-1)/replayStep), 0), len(s.log)-1)
}

// applied is how far a standby has replayed what it has flushed.
func (s *Server) applied() postgres.LSN {
	switch n := s.Faults.Unapplied; {
	case s.recovery.pausedAt != 0:
		return s.recovery.pausedAt
	case s.room.paused:
		return s.room.replayed - recordSize
	case n > 0 && n < len(s.log):
		return max(s.log[len(s.log)-1-n].lsn, s.recovery.replayed)
	}
	return s.end()
}

func (s *Server) paused() bool { return s.room.paused || s.recovery.pausedAt != 0 }

// PauseReplay pauses the replay of a running standby, or resumes it. A restart ends the pause.
func (s *Server) PauseReplay(yes bool) {
	r := &s.recovery
	if yes {
		r.pausedAt = s.applied()
		return
	}
	if r.pausedAt = 0; r.repoint != nil {
		r.repoint()
		r.repoint = nil
	}
	s.replay()
}

// repoint gives a running standby another upstream. A paused one keeps the stream that it has.
func (s *Server) repoint(up *postgres.Upstream) {
	if s.paused() {
		s.recovery.repoint = func() { s.follow(up) }
		return
	}
	s.follow(up)
}

// startsReceiver reports whether a standby without a stream starts a WAL receiver now. The records
// of Faults.Unapplied are replayed first, but only once the upstream answers: an election still
// sees them.
func (s *Server) startsReceiver(answers bool) bool {
	r, now := &s.recovery, s.host.Now()
	if s.upstream == "" || s.paused() || s.Faults.HungArchive {
		return false
	}
	if s.applied() < s.end() {
		if r.catchUpEnd.IsZero() && answers {
			r.catchUpEnd = now.Add(time.Duration(s.Faults.Unapplied) * replayStep)
		}
		if r.catchUpEnd.IsZero() || now.Before(r.catchUpEnd) {
			return false
		}
	}
	r.replayed, r.catchUpEnd = s.end(), time.Time{}
	if r.received == 0 {
		r.received = segment(s.end())
	}
	return true
}

// observeRecovery sets the facts of a running standby.
func (s *Server) observeRecovery(f *postgres.SQLFacts) {
	f.Received, f.Replayed, f.ReplayPaused = s.recovery.received, s.applied(), s.paused()
	if n := s.unread(); n > 0 {
		last := s.log[len(s.log)-1-n]
		f.Timeline, f.Replayed, f.LowerBound = last.tl, last.lsn, true
	} else if f.Received == 0 && f.Replayed < s.end() {
		f.Stored = s.end()
	}
	if s.streaming || s.links.up != nil {
		f.Receiver = &postgres.Receiver{Status: "streaming", Timeline: s.tl, Host: s.upstream, Port: 5432, Slot: s.slot}
		f.Receiver.Silent = s.receiverIsSilent()
	}
	f.AwaitsWAL = f.Replayed == s.end() && !f.ReplayPaused && (f.Receiver != nil || !s.Faults.HungArchive)
}
