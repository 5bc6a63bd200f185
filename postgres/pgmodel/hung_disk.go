package pgmodel

import (
	"errors"
	"time"

	"github.com/tanist-ha/tanist/postgres"
)

// DiskHangThreshold is how long a disk hangs before an observation shows it.
const DiskHangThreshold = 10 * time.Second

// unkillableTimeout is how long a stop waits for a process that was killed.
const unkillableTimeout = 2 * time.Second

var errUnkillable = errors.New("a process of the server cannot be killed")

// hungDisk is the state of [Faults.HungDisk].
type hungDisk struct {
	began         time.Time
	since         time.Time // when the probe begins to wait
	blocksSignals bool
	killedPID     int // a postmaster that ends when the disk responds
}

// HangDisk sets [Faults.HungDisk]. The agent's probe begins after probeDelay. With blocksSignals, a
// server that is killed serves no clients, and ends only when the disk responds.
func (s *Server) HangDisk(probeDelay time.Duration, blocksSignals bool) {
	s.Faults.HungDisk, s.disk.began = true, s.host.Now()
	s.disk.since, s.disk.blocksSignals = s.host.Now().Add(probeDelay), blocksSignals
}

// defersKill reports whether the postmaster outlives SIGKILL, and makes it end later.
func (s *Server) defersKill() bool {
	if !s.Faults.HungDisk || !s.disk.blocksSignals {
		return false
	}
	if !s.BeingKilled() {
		s.disk.killedPID, s.stopping, s.streaming, s.awaitsBackend = s.pid, true, false, false
		s.whenOver(&s.Faults.HungDisk, s.exit)
	}
	return true
}

// BeingKilled reports whether the postmaster has outlived SIGKILL.
func (s *Server) BeingKilled() bool { return s.pid != 0 && s.pid == s.disk.killedPID }

// observeHungDisk adds a disk that hangs to an observation.
func (s *Server) observeHungDisk(o *postgres.Observation) {
	if s.Faults.HungDisk { // else a probe takes no time
		o.DiskProbeAge = s.host.Now().Sub(s.disk.began)
	}
	if s.Faults.HungDisk && s.host.Now().Sub(s.disk.since) > DiskHangThreshold {
		o.Ails = append(o.Ails, postgres.Ailment{Kind: postgres.DiskHangs, Cause: "a write to the disk hangs"})
	}
}
