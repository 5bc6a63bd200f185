package pgmodel

import (
	"errors"

	"github.com/tanist-ha/tanist/postgres"
)

// Observe is one observation of the server.
func (s *Server) Observe() postgres.Observation {
	o := postgres.Observation{DataDir: s.dir, Unfinished: s.unfinished}
	if s.sysid == "" { // a base backup brings pg_control last
		return o
	}
	o.Control = &postgres.Control{SystemID: s.sysid, State: s.state, Timeline: s.controlTL, Checkpoint: s.checkpoint, WALLogHints: true,
		Checksums: true, MaxConnections: s.room.needs,
		MinRecoveryEnd: s.minRecovery.LSN, MinRecoveryTimeline: s.minRecovery.Timeline}
	if s.state == postgres.ControlShutDown || s.state == postgres.ControlShutDownInRecovery {
		o.Control.CheckpointEnd = s.checkpoint + recordSize
	}
	o.History = s.files[s.controlTL]
	o.Standby, o.Closed, o.NeverConsistent = s.standby, s.closed, s.incomplete
	o.Held = s.shut
	if newest := s.newestFile(); s.standby && newest > s.controlTL {
		o.Target = &postgres.Lineage{Timeline: newest, History: s.files[newest]}
	}
	if s.unarchived > 0 && (s.pid == 0 || s.inRecovery) {
		o.Unarchived = 3
	}
	if s.pid == 0 {
		return o
	}
	o.Postmaster, o.PromotionAsked = &postgres.Postmaster{PID: s.pid, Start: uint64(s.pid)}, s.asked == s.pid
	if !s.ready || s.stopping {
		o.Accepting, o.SQLError = postgres.AcceptingStarting, "the database system is starting up or shutting down"
		return o
	}
	o.Accepting = postgres.AcceptingYes
	if s.refuses {
		o.Refused, o.SQLError, o.LockedOut = true, "no pg_hba.conf entry", "no pg_hba.conf entry"
		return o
	}
	o.SQL = &postgres.SQLFacts{InRecovery: s.inRecovery, Timeline: s.tl, ServerVersion: 150000, StartedAt: s.startedAt}
	if s.inRecovery {
		s.observeRecovery(o.SQL)
	} else {
		o.SQL.Flush = s.end()
	}
	s.observeRoom(&o)
	s.observeSync(o.SQL)
	o.SQL.Restores = s.inRecovery && s.Faults.HungArchive
	return o
}

// lineage is what the server says of itself over the replication protocol.
func (s *Server) lineage() (*postgres.Lineage, error) {
	if !s.serves() || s.closed {
		return nil, errors.New("connection refused")
	}
	return &postgres.Lineage{SystemID: s.sysid, Timeline: s.tl, InRecovery: s.inRecovery, LSN: s.end(), History: s.history}, nil
}

// newestFile is the highest timeline that has a history file.
func (s *Server) newestFile() (newest postgres.Timeline) {
	for t := range s.files {
		newest = max(newest, t)
	}
	return newest
}
