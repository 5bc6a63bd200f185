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
	s.historyFiles = map[postgres.Timeline]postgres.History{}
	s.state, s.pid, s.ready, s.closed = postgres.ControlInProduction, pid, true, true
	s.limits = connectionLimits{running: s.set.MaxConnections, required: s.set.MaxConnections}
	s.startedAt = s.host.Now()
	s.writeCheckpoint()
}

// wipe empties the data directory.
func (s *Server) wipe() {
	*s = Server{
		host: s.host, set: s.set, Faults: s.Faults, dir: postgres.DataDirEmpty,
		isNameTaken: s.isNameTaken, beside: s.beside,
	}
}

// clone copies the upstream's data.
func (s *Server) clone(up *Server) error {
	if !up.acceptsConnections() || up.closed || up.Faults.RefusesSessions {
		return fmt.Errorf("clone from %s: connection refused", up.host.Name())
	}
	if up.inRecovery {
		up.restartpoint()
	} else {
		if up.walEnd() != segmentStart(up.walEnd()) {
			up.switchSegment() // a backup begins with a segment of its own
		}
		up.writeCheckpoint()
	}
	start := postgres.Position{Timeline: up.controlTL, LSN: up.checkpoint}
	if !up.inRecovery {
		up.switchSegment() // at the end of a backup
	}
	s.copyFrom(up, start)
	s.replaced, s.isRewound = &postgres.Replaced{}, false
	s.state, s.oldestSegment = up.state, segmentStart(start.LSN) // it streams the WAL from there on
	// A base backup brings only the history files of the timelines that it spans.
	s.historyFiles = map[postgres.Timeline]postgres.History{}
	for t, h := range up.historyFiles {
		if _, passed := up.history.SwitchPoint(t); t == up.tl || (passed && t >= start.Timeline) {
			s.historyFiles[t] = h
		}
	}
	return nil
}

// copyFrom makes the data directory a copy of the upstream's, for a standby that begins to replay
// at start.
func (s *Server) copyFrom(up *Server, start postgres.Position) {
	s.dir, s.unfinished, s.sysid = postgres.DataDirReady, "", up.sysid
	s.wal, s.refusedTarget = append([]Record(nil), up.wal...), false
	s.historyFiles, s.history, s.tl = maps.Clone(up.historyFiles), up.history, up.tl
	s.checkpoint, s.controlTL, s.minRecovery, s.backup = up.checkpoint, up.controlTL, up.minRecovery, &start
	s.limits = connectionLimits{required: up.limits.required, replayed: start.LSN}
	s.standby, s.isFreshCopy, s.neverConsistent, s.oldestSegment = true, true, true, up.oldestSegment
	s.lacksSlots, s.hasOwnWAL = true, false
}

// recoverSingleUser runs crash recovery in single-user mode, so that the WAL ends with a shutdown
// checkpoint. It targets the timeline in pg_control, and drops what a standby had replayed of later
// ones. It fails for a copy that was never consistent, which would need an upstream.
func (s *Server) recoverSingleUser() error {
	if s.neverConsistent {
		return errors.New("the copy was never consistent")
	}
	if s.state == postgres.ControlShutDown || s.state == postgres.ControlShutDownInRecovery {
		return nil
	}
	last := max(s.controlTL, s.minRecovery.Timeline)
	for len(s.wal) > 0 && s.wal[len(s.wal)-1].tl > last {
		s.wal = s.wal[:len(s.wal)-1]
	}
	s.wal = slices.Clip(s.wal) // slices that Log has returned must keep their records
	s.updateTimeline()
	s.writeCheckpoint() // the end of recovery
	s.switchSegment()   // archiving is on, so that nothing that was not archived is removed
	s.writeCheckpoint()
	s.state, s.standby = postgres.ControlShutDown, true
	return nil
}

// errForkWALRemoved ends a rewind whose source no longer has the WAL from the fork on. The local
// WAL from there on belongs to the abandoned branch.
var errForkWALRemoved = errors.New("the log from the fork on is not there any more")

// rewind does what pg_rewind does with the data directory of a server that has shut down cleanly.
// It compares the timeline numbers of the two latest checkpoints. The WAL is copied as far as it
// reached when the copy began, while the data are those of the copy's end.
func (s *Server) rewind(up *Server, copied postgres.LSN) error {
	s.standby, s.isFreshCopy = true, true
	if s.controlTL == up.controlTL {
		return nil
	}
	fork, err := forkPoint(s.historyFiles[s.controlTL], s.controlTL, up.historyFiles[up.controlTL], up.controlTL)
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
	for _, r := range s.wal {
		if r.Row == recordCheckpoint && r.lsn <= fork {
			start = postgres.Position{Timeline: r.tl, LSN: r.lsn - recordSize}
		}
	}
	if !s.hasWALFrom(start.LSN) {
		return errors.New("could not find previous WAL record: no such file")
	}
	s.copyFrom(up, start)
	s.replaced, s.isRewound, s.refusedAt = nil, true, 0
	// it keeps the WAL that it read to find the checkpoint
	s.oldestSegment = min(s.oldestSegment, segmentStart(start.LSN))
	for s.walEnd() > copied {
		s.wal = s.wal[:len(s.wal)-1]
	}
	s.state = postgres.ControlArchiveRecovery
	s.minRecovery = postgres.Position{Timeline: up.controlTL, LSN: up.walEnd()}
	if !up.hasWALFrom(fork) {
		return errForkWALRemoved
	}
	return nil
}

// forkPoint is where two timelines diverge: the end of the last timeline that both histories have
// with the same start.
func forkPoint(
	x postgres.History, xTL postgres.Timeline, y postgres.History, yTL postgres.Timeline,
) (postgres.LSN, error) {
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
