package pgmodel

import (
	"errors"
	"strconv"
	"time"

	"github.com/tanist-ha/tanist/postgres"
)

// Observe is one observation of the server.
func (s *Server) Observe() postgres.Observation {
	o := postgres.Observation{Revision: postgres.Revision2, DataDir: s.dir, Unfinished: s.unfinished}
	o.NameTaken, o.Switched = s.isNameTaken, s.beside.switched
	s.observeDisk(&o)
	if s.observeUpgrade(&o) || s.sysid == "" { // a base backup brings pg_control last
		return o
	}
	o.DirID = s.host.Name() + "/" + strconv.Itoa(s.boots)
	o.Control = &postgres.Control{
		SystemID:            s.sysid,
		State:               s.state,
		Timeline:            s.controlTL,
		Checkpoint:          s.checkpoint,
		WALLogHints:         true,
		Checksums:           true,
		MaxConnections:      s.limits.required,
		MinRecoveryEnd:      s.minRecovery.LSN,
		MinRecoveryTimeline: s.minRecovery.Timeline,
	}
	if s.state == postgres.ControlShutDown || s.state == postgres.ControlShutDownInRecovery {
		o.Control.CheckpointEnd = s.checkpoint + recordSize
	}
	o.History = s.historyFiles[s.controlTL]
	o.Standby, o.Closed, o.NeverConsistent = s.standby, s.closed, s.neverConsistent
	o.Held, o.FailoverSlots = s.isHeld, s.set.FailoverSlot && !s.lacksSlots
	wasJustPromoted := s.state == postgres.ControlInProduction && s.minRecovery.Timeline > s.controlTL
	if newest := s.newestHistoryFile(); (s.standby || wasJustPromoted) && newest > s.controlTL {
		o.Target = &postgres.Lineage{Timeline: newest, History: s.historyFiles[newest]}
	}
	if s.unarchived > 0 && (s.pid == 0 || s.inRecovery) {
		o.Unarchived = 3
	}
	o.Replaced = s.replaced
	if s.pid == 0 {
		if s.dir == postgres.DataDirReady {
			o.Stored, o.Restored = s.Position(), s.backup != nil && !s.isRewound
			o.LastRecordEnd, o.PrimaryLost = o.Stored.LSN, s.primaryLost
		}
		return o
	}
	o.Postmaster = &postgres.Postmaster{PID: s.pid, Start: uint64(s.pid)}
	o.PromotionAsked, o.Stopping = s.promoteRequestedPID == s.pid, s.stopping
	if !s.ready || s.stopping {
		o.Accepting, o.SQLError = postgres.AcceptingStarting, "the database system is starting up or shutting down"
		s.observeUnopened(&o)
		return o
	}
	o.Accepting = postgres.AcceptingYes
	if s.rejectsAgent {
		o.Refused, o.SQLError, o.LockedOut = true, "no pg_hba.conf entry", "no pg_hba.conf entry"
		return o
	}
	if s.Faults.LacksLocale {
		o.Ails = append(o.Ails, postgres.Ailment{Kind: postgres.LocaleMissing, Cause: "it lacks a locale"})
	}
	if s.Faults.RefusesSessions { // the agent's session is one of those that exist
		o.Ails = append(o.Ails, postgres.Ailment{Kind: postgres.SessionsFail, Cause: "new sessions fail"})
	} else {
		o.LoginAge = time.Millisecond
	}
	o.SQL = &postgres.SQLFacts{InRecovery: s.inRecovery, Timeline: s.tl, ServerVersion: 150000, StartedAt: s.startedAt}
	if s.inRecovery {
		s.observeRecovery(o.SQL)
	} else {
		o.SQL.Flush = s.walEnd()
	}
	s.observeLimits(&o)
	s.observeSync(o.SQL)
	s.observeHeldSlots(o.SQL)
	o.SQL.Restores = s.inRecovery && s.Faults.HungArchive
	s.observeRestore(&o)
	return o
}

// lineage is what the server reports over the replication protocol.
func (s *Server) lineage() (*postgres.Lineage, error) {
	if !s.acceptsConnections() || s.closed || s.Faults.RefusesSessions {
		return nil, errors.New("connection refused")
	}
	return &postgres.Lineage{
		SystemID:   s.sysid,
		Timeline:   s.tl,
		InRecovery: s.inRecovery,
		LSN:        s.walEnd(),
		History:    s.history,
	}, nil
}

// newestHistoryFile is the highest timeline that has a history file.
func (s *Server) newestHistoryFile() (newest postgres.Timeline) {
	for t := range s.historyFiles {
		newest = max(newest, t)
	}
	return newest
}
