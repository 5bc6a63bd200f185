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
	archiveSkippedAt   time.Time // when an agent last began to end restore_command
	withoutArchive     bool      // restore_command is not run
	archiveAtPromotion bool      // as in postgres.Task

	received   postgres.LSN // the receive position; 0 if no receiver was started yet
	replayed   postgres.LSN // the replay has reached this, whatever Faults.Unapplied says
	pausedAt   postgres.LSN // where PauseReplay has paused the replay; 0 if not paused
	rereadEnds time.Time    // until when it replays the WAL that it had before its start
	catchUpEnd time.Time    // when it will have replayed enough to connect; zero if not catching up
	repoint    func()       // switches to a new upstream when the pause ends; nil if none
}

// replayStep is the time in which a standby that is behind replays one record.
const replayStep = 50 * time.Millisecond

// beginReread lets a standby that has just started replay its own WAL for as long as Faults.Reread
// says.
func (s *Server) beginReread() {
	if s.recovery.rereadEnds = s.readyAt.Add(s.Faults.Reread); s.Faults.Reread > 0 {
		s.recovery.replayed = s.walEnd()
	}
}

// recordsToReread is the number of records that a restarted standby has still to replay.
func (s *Server) recordsToReread() int {
	if !s.inRecovery || !s.ready {
		return 0
	}
	left := s.recovery.rereadEnds.Sub(s.host.Now())
	return min(max(int((left+replayStep-1)/replayStep), 0), len(s.wal)-1)
}

// replayPosition is how far a standby has replayed what it has flushed.
func (s *Server) replayPosition() postgres.LSN {
	switch n := s.Faults.Unapplied; {
	case s.recovery.pausedAt != 0:
		return s.recovery.pausedAt
	case s.limits.paused:
		return s.limits.replayed - recordSize
	case n > 0 && n < len(s.wal):
		return max(s.wal[len(s.wal)-1-n].lsn, s.recovery.replayed)
	}
	return s.walEnd()
}

func (s *Server) isReplayPaused() bool { return s.limits.paused || s.recovery.pausedAt != 0 }

// PauseReplay pauses the replay of a running standby, or resumes it. A restart ends the pause.
func (s *Server) PauseReplay(yes bool) {
	r := &s.recovery
	if yes {
		r.pausedAt = s.replayPosition()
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
	if s.isReplayPaused() {
		s.recovery.repoint = func() { s.follow(up) }
		return
	}
	s.follow(up)
}

// startsReceiver reports whether a standby without a stream starts a WAL receiver now. The records
// of Faults.Unapplied are replayed first, but only once the upstream answers: an election still
// sees them.
func (s *Server) startsReceiver(canConnect bool) bool {
	r, now := &s.recovery, s.host.Now()
	if s.upstream == "" || s.isReplayPaused() || s.waitsForArchive() {
		return false
	}
	if s.replayPosition() < s.walEnd() {
		if r.catchUpEnd.IsZero() && canConnect {
			r.catchUpEnd = now.Add(time.Duration(s.Faults.Unapplied) * replayStep)
		}
		if r.catchUpEnd.IsZero() || now.Before(r.catchUpEnd) {
			return false
		}
	}
	r.replayed, r.catchUpEnd = s.walEnd(), time.Time{}
	if r.received == 0 {
		r.received = segmentStart(s.walEnd())
	}
	return true
}

// observeRecovery sets the facts of a running standby.
func (s *Server) observeRecovery(f *postgres.SQLFacts) {
	f.Received, f.Replayed, f.ReplayPaused = s.recovery.received, s.replayPosition(), s.isReplayPaused()
	if n := s.recordsToReread(); n > 0 {
		last := s.wal[len(s.wal)-1-n]
		f.Timeline, f.Replayed, f.LowerBound = last.tl, last.lsn, true
	} else if f.Received == 0 && f.Replayed < s.walEnd() {
		f.Stored = s.walEnd()
	}
	if s.streaming || s.links.up != nil {
		f.Receiver = &postgres.Receiver{Status: "streaming", Timeline: s.tl, Host: s.upstream, Port: 5432, Slot: s.slot}
		f.Receiver.Silent = s.receiverIsSilent()
	}
	f.AwaitsWAL = f.Replayed == s.walEnd() && !f.ReplayPaused && (f.Receiver != nil || !s.Faults.HungArchive)
}
