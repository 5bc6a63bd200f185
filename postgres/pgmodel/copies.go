package pgmodel

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/tanist-ha/tanist/postgres"
)

// bootstrap makes a new cluster and leaves it running, closed.
func (s *Server) bootstrap() {
	s.wipe()
	pid := s.set.newPID()
	s.dir, s.sysid, s.tl = postgres.DataDirReady, fmt.Sprintf("70000000000000%05d", pid), 1
	s.files = map[postgres.Timeline]postgres.History{}
	s.state, s.pid, s.ready, s.closed = postgres.ControlInProduction, pid, true, true
	s.room, s.startedAt = room{has: s.set.MaxConnections, needs: s.set.MaxConnections}, s.host.Now()
	s.writeCheckpoint()
}

// wipe empties the data directory.
func (s *Server) wipe() {
	*s = Server{host: s.host, set: s.set, Faults: s.Faults, dir: postgres.DataDirEmpty}
}

// clone copies the upstream's data.
func (s *Server) clone(up *Server) error {
	if !up.serves() || up.closed {
		return fmt.Errorf("clone from %s: connection refused", up.host.Name())
	}
	if up.inRecovery {
		up.restartpoint()
	} else {
		if up.end() != segment(up.end()) {
			up.switchSegment() // a backup begins with a segment of its own
		}
		up.writeCheckpoint()
	}
	start := postgres.Position{Timeline: up.controlTL, LSN: up.checkpoint}
	if !up.inRecovery {
		up.switchSegment() // at the end of a backup
	}
	s.copyFrom(up, start)
	s.state, s.oldest = up.state, segment(start.LSN)   // it streams the log from there on
	s.files = map[postgres.Timeline]postgres.History{} // a base backup brings those that it passes
	for t, h := range up.files {
		if _, passed := up.history.SwitchPoint(t); t == up.tl || (passed && t >= start.Timeline) {
			s.files[t] = h
		}
	}
	return nil
}

// copyFrom makes the data directory what the upstream's is, as a standby's that begins to replay at
// start.
func (s *Server) copyFrom(up *Server, start postgres.Position) {
	s.dir, s.unfinished, s.sysid = postgres.DataDirReady, "", up.sysid
	s.log, s.files, s.history, s.tl = append([]Record(nil), up.log...), maps.Clone(up.files), up.history, up.tl
	s.checkpoint, s.controlTL, s.minRecovery, s.backup = up.checkpoint, up.controlTL, up.minRecovery, &start
	s.room = room{needs: up.room.needs, replayed: start.LSN}
	s.standby, s.copied, s.incomplete, s.oldest = true, true, true, up.oldest
}

// recoverSingle is crash recovery in single-user mode: a log that ends with a shutdown checkpoint.
// It goes for the timeline that pg_control tells of: what a standby had replayed of later ones is
// left out. A copy that was never consistent has no upstream there that would make it so.
func (s *Server) recoverSingle() error {
	if s.incomplete {
		return errors.New("the copy was never consistent")
	}
	if s.state == postgres.ControlShutDown || s.state == postgres.ControlShutDownInRecovery {
		return nil
	}
	last := max(s.controlTL, s.minRecovery.Timeline)
	for len(s.log) > 0 && s.log[len(s.log)-1].tl > last {
		s.log = s.log[:len(s.log)-1]
	}
	s.log = slices.Clip(s.log) // who has looked at it still has what was there
	s.arrive()
	s.writeCheckpoint() // the end of recovery
	s.switchSegment()   // archiving is on, so that nothing that was not archived is removed
	s.writeCheckpoint()
	s.state, s.standby = postgres.ControlShutDown, true
	return nil
}

// errNotKept is the end of a rewind whose source does not have the log from the fork on: what was
// here of it lies on the branch that was left.
var errNotKept = errors.New("the log from the fork on is not there any more")

// rewind does what pg_rewind does with the data directory of a server that has shut down cleanly.
// It compares the timelines of the two latest checkpoints, by their numbers. The log is copied as
// far as it was when the copy began; the data are those of its end.
func (s *Server) rewind(up *Server, copied postgres.LSN) error {
	s.standby, s.copied = true, true
	if s.controlTL == up.controlTL {
		return nil
	}
	fork, err := commonEnd(s.files[s.controlTL], s.controlTL, up.files[up.controlTL], up.controlTL)
	if err != nil {
		return err
	}
	last := s.checkpoint + recordSize
	if s.state == postgres.ControlShutDownInRecovery {
		last = s.minRecovery.LSN
	}
	if last <= fork {
		return nil
	}
	start := postgres.Position{Timeline: 1, LSN: startLSN}
	for _, r := range s.log {
		if r.Row == recordCheckpoint && r.lsn <= fork {
			start = postgres.Position{Timeline: r.tl, LSN: r.lsn - recordSize}
		}
	}
	if !s.keeps(start.LSN) {
		return errors.New("could not find previous WAL record: no such file")
	}
	s.copyFrom(up, start)
	s.oldest = min(s.oldest, segment(start.LSN)) // what it read to find the checkpoint it has kept
	for s.end() > copied {
		s.log = s.log[:len(s.log)-1]
	}
	s.state, s.minRecovery = postgres.ControlArchiveRecovery, postgres.Position{Timeline: up.controlTL, LSN: up.end()}
	if !up.keeps(fork) {
		return errNotKept
	}
	return nil
}

// commonEnd is where two timelines part: the end of the last one that both have passed from the
// same begin.
func commonEnd(x postgres.History, xTL postgres.Timeline, y postgres.History, yTL postgres.Timeline) (postgres.LSN, error) {
	ends := func(h postgres.History, tl postgres.Timeline) postgres.History {
		return append(h[:len(h):len(h)], postgres.Switch{Parent: tl, LSN: ^postgres.LSN(0)})
	}
	a, b := ends(x, xTL), ends(y, yTL)
	end, begin := postgres.LSN(0), [2]postgres.LSN{}
	for i := 0; i < min(len(a), len(b)) && a[i].Parent == b[i].Parent && begin[0] == begin[1]; i++ {
		end, begin = min(a[i].LSN, b[i].LSN), [2]postgres.LSN{a[i].LSN, b[i].LSN}
	}
	if end == 0 {
		return 0, errors.New("could not find common ancestor of the source and target cluster's timelines")
	}
	return end, nil
}
