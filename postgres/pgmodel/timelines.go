package pgmodel

import (
	"errors"
	"fmt"
	"maps"

	"github.com/tanist-ha/tanist/postgres"
)

// aim chooses the timeline that a standby's recovery goes for, the newest one that it knows of, and
// finds out whether what is here lies on the way to it. It may not: a data directory that has once
// seen the history of a branch that left its own behind cannot be started any more. If only the end
// of the log lies beyond the branch, PostgreSQL does not notice, and replays it: the log of its new
// upstream is then put behind the wrong one.
func (s *Server) aim() error {
	checkpoint := postgres.Position{Timeline: s.controlTL, LSN: s.checkpoint}
	if s.backup != nil {
		checkpoint = *s.backup
	}
	s.target = s.newest(s.target)
	if at := s.timelineAt(checkpoint.LSN); at != checkpoint.Timeline {
		return fmt.Errorf("requested timeline %d is not a child of this server's history", s.target)
	}
	if s.minRecovery.LSN != 0 && s.timelineAt(s.minRecovery.LSN-1) != s.minRecovery.Timeline {
		return fmt.Errorf("requested timeline %d does not contain minimum recovery point", s.target)
	}
	for i, r := range s.log {
		if _, passed := s.files[s.target].SwitchPoint(r.tl); !passed && r.tl != s.target {
			s.log = s.log[:i:i] // it looks for files of the timelines on the way only
			break
		}
	}
	s.arrive()
	s.dropUnreached()
	return nil
}

// dropUnreached removes the histories of timelines of which nothing is here, as the real executor
// does before PostgreSQL starts.
func (s *Server) dropUnreached() {
	reached := max(s.tl, s.controlTL, s.minRecovery.Timeline)
	if reached >= s.target {
		return
	}
	maps.DeleteFunc(s.files, func(t postgres.Timeline, _ postgres.History) bool { return t > reached && t <= s.target })
	s.target = reached
}

// timelineAt is the timeline, on the way to the target, that a position belongs to.
func (s *Server) timelineAt(l postgres.LSN) postgres.Timeline {
	for _, sw := range s.files[s.target] {
		if l < sw.LSN {
			return sw.Parent
		}
	}
	return s.target
}

// rescan is what recovery does at the end of a timeline: it looks for newer ones, and goes for the
// newest if that left the present one at or after the end of what was replayed. Else: "forked off
// current database system timeline before current recovery point".
func (s *Server) rescan() {
	t := s.newest(s.target)
	if point, child := s.files[t].SwitchPoint(s.target); child && point >= s.end() {
		s.target = t
	}
}

// newest is the last number after t of which, without a gap, there is a history file.
func (s *Server) newest(t postgres.Timeline) postgres.Timeline {
	for {
		if _, ok := s.files[t+1]; !ok {
			return t
		}
		t++
	}
}

// arrive notes the timeline of the end of the log.
func (s *Server) arrive() {
	s.tl = 1
	if n := len(s.log); n > 0 {
		s.tl = s.log[n-1].tl
	}
	s.history = s.files[s.tl]
}

// checkReached refuses to promote a server that goes for a timeline which it has not reached, as
// the real executor does.
func (s *Server) checkReached(end postgres.LSN) error {
	for t, h := range s.files {
		if end != 0 && len(h) > 0 && h[len(h)-1].LSN > end {
			delete(s.files, t)
			s.astray = s.pid
		}
	}
	if s.astray != 0 && s.astray == s.pid {
		return errors.New("pg_wal has the history of a timeline that was not reached: the server has to be restarted first")
	}
	return nil
}

// reserve sees to it that the next promotion takes the number want, by empty history files of those
// between.
func (s *Server) reserve(want postgres.Timeline) error {
	now := max(s.controlTL, s.minRecovery.Timeline)
	if want <= now {
		return fmt.Errorf("timeline %d cannot follow timeline %d", want, now)
	}
	for t, h := range s.files {
		if t >= want && len(h) > 0 {
			return fmt.Errorf("pg_wal already has a history of timeline %d", t)
		}
	}
	s.dropSkipped()
	for t := now + 1; t < want; t++ {
		if _, ok := s.files[t]; !ok {
			s.files[t] = nil
		}
	}
	return nil
}

// dropSkipped removes the history files of skipped numbers that no real timeline has followed.
func (s *Server) dropSkipped() {
	last := postgres.Timeline(1)
	for t, h := range s.files {
		if len(h) > 0 {
			last = max(last, t)
		}
	}
	maps.DeleteFunc(s.files, func(t postgres.Timeline, h postgres.History) bool { return len(h) == 0 && t > last })
}

// promote makes the standby a primary on a new timeline.
func (s *Server) promote(want postgres.Timeline) error {
	if want != 0 {
		if err := s.reserve(want); err != nil {
			return err
		}
	}
	s.history = append(s.files[s.target][:len(s.files[s.target]):len(s.files[s.target])],
		postgres.Switch{Parent: s.target, LSN: s.end(), Reason: "no recovery target specified"})
	s.tl = s.newest(s.target) + 1
	s.target = s.tl
	s.files[s.tl] = s.history
	s.inRecovery, s.standby, s.streaming, s.links.up = false, false, false, nil
	s.write(recordOther)
	s.minRecovery = postgres.Position{Timeline: s.tl, LSN: s.end()}
	s.state = postgres.ControlInProduction
	s.tellRoom()
	s.host.Promoted()
	return nil
}
