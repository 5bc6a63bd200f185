package pgmodel

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/tanist-ha/tanist/postgres"
)

// chooseTargetTimeline sets a standby's recovery target to the newest timeline that it knows of,
// and checks that its data lie on the path to it. They may not: a data directory that has the
// history file of a branch that forked off before its own data cannot be started any more. If only
// the end of the WAL lies beyond the fork, PostgreSQL does not notice and replays it. The WAL of
// the new upstream is then appended to the wrong WAL.
func (s *Server) chooseTargetTimeline() error {
	checkpoint := postgres.Position{Timeline: s.controlTL, LSN: s.checkpoint}
	if s.backup != nil {
		checkpoint = *s.backup
	}
	s.target = s.newestTimelineAfter(s.target)
	s.dropOtherBranch()
	s.dropPassedFork()
	if at := s.timelineAt(checkpoint.LSN); at != checkpoint.Timeline {
		return fmt.Errorf("requested timeline %d is not a child of this server's history", s.target)
	}
	if s.minRecovery.LSN != 0 && s.timelineAt(s.minRecovery.LSN-1) != s.minRecovery.Timeline {
		return fmt.Errorf("requested timeline %d does not contain minimum recovery point", s.target)
	}
	for i, r := range s.wal {
		if _, passed := s.historyFiles[s.target].SwitchPoint(r.tl); !passed && r.tl != s.target {
			s.wal = s.wal[:i:i] // it reads only the files of the timelines on the path
			break
		}
	}
	s.updateTimeline()
	s.dropUnreached()
	return nil
}

// RefusesTimeline reports whether the last start failed because the data are not on the path to the
// newest timeline that has a history file here. Only a rewind or a clone ends that.
func (s *Server) RefusesTimeline() bool { return s.standby && s.refusedTarget }

// dropOtherBranch removes the histories that would hide the WAL of a timeline that pg_control does
// not know yet, as the real executor does.
func (s *Server) dropOtherBranch() {
	_, isOnPath := s.historyFiles[s.target].SwitchPoint(s.tl)
	if s.tl > max(s.controlTL, s.minRecovery.Timeline) && s.tl < s.target && !isOnPath {
		s.lowerTarget(s.tl)
	}
}

// dropPassedFork removes the histories of timelines that left ours before our data did, and of
// which nothing is here. The real executor does so before PostgreSQL could refuse them.
func (s *Server) dropPassedFork() {
	reached := max(s.controlTL, s.minRecovery.Timeline)
	fork, child := s.historyFiles[s.target].SwitchPoint(reached)
	passed := s.checkpoint >= fork || s.minRecovery.LSN > fork
	if !child || !passed || slices.ContainsFunc(s.wal, func(r Record) bool { return r.tl > reached }) {
		return
	}
	s.lowerTarget(reached)
}

// dropUnreached removes the histories of timelines of which nothing is here, as the real executor
// does before PostgreSQL starts.
func (s *Server) dropUnreached() {
	reached := max(s.tl, s.controlTL, s.minRecovery.Timeline)
	if reached >= s.target {
		return
	}
	s.lowerTarget(reached)
}

// lowerTarget makes reached the target, and removes the histories that led beyond it.
func (s *Server) lowerTarget(reached postgres.Timeline) {
	maps.DeleteFunc(s.historyFiles, func(t postgres.Timeline, _ postgres.History) bool {
		return t > reached && t <= s.target
	})
	s.target = reached
}

// timelineAt is the timeline, on the way to the target, that a position belongs to.
func (s *Server) timelineAt(l postgres.LSN) postgres.Timeline {
	for _, sw := range s.historyFiles[s.target] {
		if l < sw.LSN {
			return sw.Parent
		}
	}
	return s.target
}

// rescan is what recovery does at the end of a timeline. It switches to the newest timeline if that
// forked off the current one at or after the replay position. Otherwise PostgreSQL logs "forked off
// current database system timeline before current recovery point".
func (s *Server) rescan() {
	t := s.newestTimelineAfter(s.target)
	if point, child := s.historyFiles[t].SwitchPoint(s.target); child && point >= s.walEnd() {
		s.target = t
	}
}

// newestTimelineAfter is the highest timeline from t on whose history files exist without a gap.
func (s *Server) newestTimelineAfter(t postgres.Timeline) postgres.Timeline {
	for {
		if _, ok := s.historyFiles[t+1]; !ok {
			return t
		}
		t++
	}
}

// updateTimeline sets tl and history from the end of the WAL.
func (s *Server) updateTimeline() {
	s.tl = 1
	if n := len(s.wal); n > 0 {
		s.tl = s.wal[n-1].tl
	}
	s.history = s.historyFiles[s.tl]
}

// checkReached refuses to promote a server that targets a timeline that it has not reached, as the
// real executor does.
func (s *Server) checkReached(end postgres.LSN) error {
	if len(s.historiesBeyond(end)) > 0 {
		s.unpromotablePID, s.refusedAt = s.pid, end
	}
	if s.unpromotablePID != 0 && s.unpromotablePID == s.pid {
		return errors.New(
			"pg_wal has the history of a timeline that was not reached: the server has to be restarted first")
	}
	return nil
}

// historiesBeyond lists the timelines that begin after end, and were not reached.
func (s *Server) historiesBeyond(end postgres.LSN) (beyond []postgres.Timeline) {
	for t, h := range s.historyFiles {
		_, passed := s.history.SwitchPoint(t)
		if end != 0 && len(h) > 0 && h[len(h)-1].LSN > end && t != s.tl && !passed {
			beyond = append(beyond, t)
		}
	}
	return beyond
}

// dropBeyond removes the histories for which the last promotion was refused, before a start.
func (s *Server) dropBeyond() {
	for _, t := range s.historiesBeyond(s.refusedAt) {
		delete(s.historyFiles, t)
	}
	s.refusedAt = 0
}

// reserve makes the next promotion take the number want, by creating empty history files for the
// numbers in between.
func (s *Server) reserve(want postgres.Timeline) error {
	now := max(s.controlTL, s.minRecovery.Timeline)
	if want <= now {
		return fmt.Errorf("timeline %d cannot follow timeline %d", want, now)
	}
	for t, h := range s.historyFiles {
		if t >= want && len(h) > 0 {
			return fmt.Errorf("pg_wal already has a history of timeline %d", t)
		}
	}
	s.dropSkipped()
	for t := now + 1; t < want; t++ {
		if _, ok := s.historyFiles[t]; !ok {
			s.historyFiles[t] = nil
		}
	}
	return nil
}

// dropSkipped removes the history files of skipped numbers that no real timeline has followed.
func (s *Server) dropSkipped() {
	last := postgres.Timeline(1)
	for t, h := range s.historyFiles {
		if len(h) > 0 {
			last = max(last, t)
		}
	}
	maps.DeleteFunc(s.historyFiles, func(t postgres.Timeline, h postgres.History) bool {
		return len(h) == 0 && t > last
	})
}

// promote makes the standby a primary on a new timeline.
func (s *Server) promote(want postgres.Timeline) error {
	if want != 0 {
		if err := s.reserve(want); err != nil {
			return err
		}
	}
	s.history = append(s.historyFiles[s.target][:len(s.historyFiles[s.target]):len(s.historyFiles[s.target])],
		postgres.Switch{Parent: s.target, LSN: s.walEnd(), Reason: "no recovery target specified"})
	s.tl = s.newestTimelineAfter(s.target) + 1
	s.target = s.tl
	s.historyFiles[s.tl] = s.history
	s.inRecovery, s.standby, s.streaming, s.links.up = false, false, false, nil
	s.ready, s.isUnopened = s.ready || s.isUnopened, false
	s.write(recordOther)
	s.minRecovery = postgres.Position{Timeline: s.tl, LSN: s.walEnd()}
	s.state = postgres.ControlInProduction
	s.logMaxConnections()
	s.replaceForeignTimeline()
	s.host.Promoted()
	return nil
}
