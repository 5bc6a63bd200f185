package pgmodel

import (
	"errors"
	"time"

	"github.com/tanist-ha/tanist/postgres"
)

// hangPollInterval is how soon work goes on after the fault that held it up has ended.
const hangPollInterval = 250 * time.Millisecond

// whenOver calls f as soon as a fault is not set, unless the postmaster has ended by then.
func (s *Server) whenOver(fault *bool, f func()) {
	if pid := s.pid; *fault {
		s.host.Later(hangPollInterval, func() {
			if s.pid == pid {
				s.whenOver(fault, f)
			}
		})
		return
	}
	f()
}

// afterCheckpoint calls f when the command CHECKPOINT returns, or fails because the server stops.
func (j *Job) afterCheckpoint(f func()) { j.awaitCheckpoint(0, f) }

func (j *Job) awaitCheckpoint(hung time.Duration, f func()) {
	switch limit := j.task.CheckpointStall; {
	case !j.s.Faults.HungCheckpoint && !j.s.Faults.HungDisk || !j.s.acceptsConnections():
		f()
	case j.task.Kind == postgres.TaskCheckpoint && limit > 0 && hung >= limit:
		j.fail(errors.New("the checkpoint has stalled"))
	default:
		j.after(hangPollInterval, hangPollInterval, func() { j.awaitCheckpoint(hung+hangPollInterval, f) })
	}
}

var errDiskFull = errors.New("no space left on device")

// failsOnFullDisk makes the task fail if the disk is full, and reports whether it did.
func (j *Job) failsOnFullDisk() bool {
	once := 1
	return j.s.Faults.DiskFull && j.injectFailure(&once, time.Second, errDiskFull.Error())
}

// observeDisk adds the health of the disk to an observation.
func (s *Server) observeDisk(o *postgres.Observation) {
	s.observeHungDisk(o)
	if s.Faults.DiskFull {
		o.Ails = append(o.Ails, postgres.Ailment{Kind: postgres.DiskFull, Cause: errDiskFull.Error()})
	}
}
