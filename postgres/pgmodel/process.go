package pgmodel

import (
	"errors"
	"time"

	"github.com/tanist-ha/tanist/postgres"
)

// start launches a postmaster, which accepts connections later. If its WAL cannot be replayed,
// start returns an error and the caller has to end the postmaster.
func (s *Server) start(asPrimary bool, up *postgres.Upstream, newest postgres.Timeline) error {
	if s.isFreshCopy && asPrimary {
		return errors.New("the data directory can only be started as a standby")
	}
	if s.hasOrphans {
		return errors.New("pre-existing shared memory block is still in use")
	}
	if s.dir != postgres.DataDirReady {
		s.set.Broken("%s is started on a data directory that is %s", s.host.Name(), s.dir)
	}
	s.FlushWAL()
	s.dropSkipped()
	s.dropBeyond()
	if !asPrimary && up == nil {
		s.followForeignTimeline(newest)
	}
	s.noteOwnWAL()
	s.pid, s.ready, s.stopping, s.streaming, s.onConsistent = s.set.newPID(), false, false, false, nil
	s.standby, s.inRecovery = !asPrimary, true
	s.loadMaxConnections(asPrimary)
	s.readSyncNames()
	s.startedAt, s.recovery, s.links = s.host.Now(), recovery{}, deadLinks{}
	s.follow(up)
	s.target = max(s.controlTL, s.minRecovery.Timeline)
	if !asPrimary {
		err := s.chooseTargetTimeline()
		s.refusedTarget = err != nil
		return err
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
		s.minRecovery = postgres.Position{Timeline: s.tl, LSN: s.walEnd()}
	} else {
		s.raiseMinRecovery(s.controlTL, s.checkpoint)
	}
	s.state = postgres.ControlArchiveRecovery
}

// finishStart makes the server accept connections.
func (s *Server) finishStart(asPrimary bool) {
	s.ready, s.inRecovery, s.readyAt = true, !asPrimary, s.host.Now()
	s.isFreshCopy, s.lacksSlots, s.neverConsistent = false, false, false
	if !asPrimary {
		s.beginReread()
		s.replay()
		return
	}
	if s.state != postgres.ControlShutDown {
		s.writeCheckpoint() // crash recovery ends with one
	}
	s.logMaxConnections()
	s.state, s.unarchived = postgres.ControlInProduction, 0 // a primary archives what is left
}

// Kill ends the postmaster without a shutdown checkpoint.
func (s *Server) Kill() {
	if s.pid != 0 && !s.defersKill() {
		s.exit()
	}
}

// exit is the end of the postmaster, if one runs.
func (s *Server) exit() {
	if s.pid == 0 {
		return
	}
	pid, gone := s.pid, s.onExit
	if s.isArchiving {
		s.unarchived, s.archiveAttempted = s.backlogEnds.Sub(s.host.Now()), false
	}
	s.forgetProcesses()
	s.endedAt = s.host.Now()
	s.host.Ended(pid)
	for _, f := range gone {
		s.host.Later(time.Millisecond, f)
	}
}

// forgetProcesses clears what lasts only as long as the postmaster.
func (s *Server) forgetProcesses() {
	s.pid, s.ready, s.stopping, s.streaming, s.inCrashRestart = 0, false, false, false, false
	s.waitingRows, s.onExit, s.onConsistent, s.isUnopened = nil, nil, nil, false
	s.blockedCheckpoint, s.isArchiving, s.unconfirmed, s.awaitsBackend = nil, false, 0, false
}

// shutDown writes the checkpoint of a clean shutdown. WAL senders still drain afterwards.
func (s *Server) shutDown() postgres.LSN {
	if s.inRecovery {
		s.restartpoint()
		s.state = postgres.ControlShutDownInRecovery
		return 0
	}
	if s.state != postgres.ControlShutDown { // a second signal causes no second checkpoint
		s.writeCheckpoint()
	}
	s.state = postgres.ControlShutDown
	return s.walEnd()
}

// checkpointNow is the command CHECKPOINT.
func (s *Server) checkpointNow() error {
	switch {
	case !s.acceptsConnections():
		return errors.New("connection refused")
	case s.inRecovery:
		s.restartpoint()
	default:
		s.writeCheckpoint()
	}
	return nil
}
