package pgmodel

import (
	"errors"
	"time"

	"github.com/tanist-ha/tanist/postgres"
)

// start begins a postmaster; it lets clients in later, unless it finds that its log cannot be
// replayed: then it is to end.
func (s *Server) start(asPrimary bool, up *postgres.Upstream) error {
	if s.copied && asPrimary {
		return errors.New("the data directory can only be started as a standby")
	}
	if s.orphans {
		return errors.New("pre-existing shared memory block is still in use")
	}
	if s.dir != postgres.DataDirReady {
		s.set.Broken("%s is started on a data directory that is %s", s.host.Name(), s.dir)
	}
	s.dropSkipped()
	s.pid, s.ready, s.stopping, s.streaming, s.awaited = s.set.newPID(), false, false, false, nil
	s.standby, s.inRecovery = !asPrimary, true
	s.takeRoom(asPrimary)
	s.readSyncNames()
	s.startedAt, s.recovery, s.links = s.host.Now(), recovery{}, deadLinks{}
	s.follow(up)
	s.target = max(s.controlTL, s.minRecovery.Timeline)
	if !asPrimary {
		return s.aim()
	}
	if s.state != postgres.ControlShutDown {
		s.state = postgres.ControlCrashRecovery
	}
	return nil
}

// enterRecovery writes into pg_control that the server replays as a standby. Until then, which is
// after its first requests to the archive, pg_control is as the last server has left it.
func (s *Server) enterRecovery() {
	crashed := s.state != postgres.ControlShutDown && s.backup == nil && s.minRecovery.LSN == 0
	if s.backup != nil { // what the backup began with is the latest checkpoint now
		s.checkpoint, s.controlTL, s.backup = s.backup.LSN, s.backup.Timeline, nil
	}
	if crashed {
		s.minRecovery = postgres.Position{Timeline: s.tl, LSN: s.end()}
	} else {
		s.raiseMinimum(s.controlTL, s.checkpoint)
	}
	s.state = postgres.ControlArchiveRecovery
}

// started lets clients in.
func (s *Server) started(asPrimary bool) {
	s.ready, s.inRecovery, s.readyAt, s.copied, s.incomplete = true, !asPrimary, s.host.Now(), false, false
	if !asPrimary {
		s.beginReread()
		s.replay()
		return
	}
	if s.state != postgres.ControlShutDown {
		s.writeCheckpoint() // crash recovery ends with one
	}
	s.tellRoom()
	s.state, s.unarchived = postgres.ControlInProduction, 0 // a primary archives what is left
}

// Kill ends the postmaster without a shutdown checkpoint.
func (s *Server) Kill() {
	if s.pid == 0 {
		return
	}
	pid, gone := s.pid, s.gone
	s.pid, s.ready, s.stopping, s.streaming, s.waiting, s.gone, s.awaited, s.anew = 0, false, false, false, nil, nil, nil, false
	if s.archives {
		s.unarchived, s.tried = s.backlogEnds.Sub(s.host.Now()), false
	}
	s.held, s.archives, s.endedAt, s.unconfirmed = nil, false, s.host.Now(), 0
	s.host.Ended(pid)
	for _, f := range gone {
		s.host.Later(time.Millisecond, f)
	}
}

// shutDown is the moment in which an orderly stop has written its checkpoint; WAL senders still
// drain.
func (s *Server) shutDown() postgres.LSN {
	if s.inRecovery {
		s.restartpoint()
		s.state = postgres.ControlShutDownInRecovery
		return 0
	}
	s.writeCheckpoint()
	s.state = postgres.ControlShutDown
	return s.end()
}

// checkpointNow is the command CHECKPOINT.
func (s *Server) checkpointNow() error {
	switch {
	case !s.serves():
		return errors.New("connection refused")
	case s.inRecovery:
		s.restartpoint()
	default:
		s.writeCheckpoint()
	}
	return nil
}
