package pgmodel

import (
	"slices"

	"github.com/tanist-ha/tanist/postgres"
)

// Record is one entry of a server's WAL.
type Record struct {
	tl   postgres.Timeline
	lsn  postgres.LSN // where it ends
	Row  int          // that a client wrote; not positive: something else
	made int          // tells the record from every other one of the set
	room int          // from here on the primary has so many connections; 0: as before
}

// What else a record can be.
const (
	recordCheckpoint = 0
	recordOther      = -1 // the begin of a timeline, the end of a segment
	recordPage       = -2 // a page that nobody wrote
)

// pages reports whether the record changes pages.
func (r Record) pages() bool { return r.Row > 0 || r.Row == recordPage }

// recordSize is the length of every record of the model.
const recordSize = 100

const startLSN postgres.LSN = 0x3000000

// segmentSize is that of a file of the log. A WAL receiver asks for whole ones.
const segmentSize postgres.LSN = 16 << 20

// segment is where the segment of l begins.
func segment(l postgres.LSN) postgres.LSN { return l &^ (segmentSize - 1) }

// end is the end of the log.
func (s *Server) end() postgres.LSN {
	if len(s.log) == 0 {
		return startLSN
	}
	return s.log[len(s.log)-1].lsn
}

// keeps reports whether the log from the segment of l on can be read here. There is no archive.
func (s *Server) keeps(l postgres.LSN) bool { return segment(l) >= s.oldest }

// write appends a row and acknowledges it.
func (s *Server) write(row int) {
	s.set.records++
	s.log = append(s.log, Record{tl: s.tl, lsn: s.end() + recordSize, Row: row, made: s.set.records})
}

// writeCheckpoint appends a checkpoint, to which pg_control points from then on.
func (s *Server) writeCheckpoint() {
	s.checkpoint, s.controlTL, s.minRecovery = s.end(), s.tl, postgres.Position{}
	s.write(recordCheckpoint)
}

// switchSegment fills the rest of the segment.
func (s *Server) switchSegment() {
	s.write(recordOther)
	last := &s.log[len(s.log)-1]
	last.lsn = segment(last.lsn) + segmentSize
}

// restartpoint is what a standby has instead of a checkpoint: the newest one that it has replayed.
// It has to replay at least up to the end of what had changed pages by then.
func (s *Server) restartpoint() {
	min, changed, performed := s.minRecovery.LSN, false, false
	for i := len(s.log) - 1; i >= 0; i-- {
		r := s.log[i]
		changed = changed || (r.lsn > min && r.pages())
		if r.Row == recordCheckpoint && r.lsn-recordSize > s.checkpoint {
			s.checkpoint, s.controlTL, performed = r.lsn-recordSize, r.tl, true
			s.raiseMinimum(r.tl, r.lsn)
		}
		if performed || r.lsn <= s.checkpoint {
			break
		}
	}
	if changed || !performed {
		s.raiseMinimum(s.tl, s.end())
	}
}

// raiseMinimum notes that a standby has to replay at least up to l.
func (s *Server) raiseMinimum(tl postgres.Timeline, l postgres.LSN) {
	if l > s.minRecovery.LSN {
		s.minRecovery = postgres.Position{Timeline: tl, LSN: l}
	}
}

// Write appends a row and acknowledges it. Rows are positive numbers.
func (s *Server) Write(row int) {
	s.write(row)
	if !s.Acknowledges(s.end()) {
		s.unconfirmed = s.end()
	}
}

// Position is the end of the WAL.
func (s *Server) Position() postgres.Position { return postgres.Position{Timeline: s.tl, LSN: s.end()} }

// Checkpoint is where the latest checkpoint begins, as pg_control says.
func (s *Server) Checkpoint() postgres.LSN { return s.checkpoint }

// Log is what the server has written or received. It does not change when the server writes more.
func (s *Server) Log() []Record { return s.log[:len(s.log):len(s.log)] }

// Has reports whether the WAL holds this very record.
func (s *Server) Has(r Record) bool {
	i, ok := slices.BinarySearchFunc(s.log, r, func(x, y Record) int { return int(int64(x.lsn) - int64(y.lsn)) })
	return ok && s.log[i] == r
}

// HasRow reports whether the WAL holds a row.
func (s *Server) HasRow(row int) bool {
	return slices.ContainsFunc(s.log, func(r Record) bool { return r.Row == row })
}

// LeftBehind reports whether a record lies on a branch that was left before the latest promotion of
// the server: a failover has lost it already.
func (s *Server) LeftBehind(r Record) bool {
	last := len(s.history) - 1
	before := s.history[:last]
	at := slices.IndexFunc(before, func(h postgres.Switch) bool { return h.Parent == r.tl })
	if at >= 0 {
		return r.lsn > before[at].LSN
	}
	return r.tl < s.history[last].Parent
}

// checkPrefix sees to it that a standby's log is a part of its upstream's: the newest common
// positions must hold the same record.
func (s *Server) checkPrefix(up *Server) {
	// every row is there once: an older difference would show here, too
	for i := max(0, len(s.log)-64); i < len(s.log); i++ {
		if i >= len(up.log) && up.inRecovery {
			return // another standby, which will receive it as well
		}
		if i >= len(up.log) || s.log[i] != up.log[i] {
			s.set.Broken("the log of %s contradicts that of %s, from which it streams, at record %d", s.host.Name(), up.host.Name(), i)
			return
		}
	}
}
