package pgmodel

import (
	"slices"

	"github.com/tanist-ha/tanist/postgres"
)

// Record is one entry of a server's WAL.
type Record struct {
	tl             postgres.Timeline
	lsn            postgres.LSN // where it ends
	Row            int          // the row that a client wrote; not positive for other kinds of records
	id             int          // unique within the Set
	maxConnections int          // the primary's new max_connections; 0 if unchanged
}

// Values of Record.Row for records that are not rows.
const (
	recordCheckpoint = 0
	recordOther      = -1 // the start of a timeline, the end of a segment
	recordPage       = -2 // a page change that no client caused
)

// changesPages reports whether the record changes pages.
func (r Record) changesPages() bool { return r.Row > 0 || r.Row == recordPage }

// recordSize is the length of every record of the model.
const recordSize = 100

const startLSN postgres.LSN = 0x3000000

// segmentSize is the size of a WAL file. A WAL receiver requests whole segments.
const segmentSize postgres.LSN = 16 << 20

// segmentStart is where the segment of l begins.
func segmentStart(l postgres.LSN) postgres.LSN { return l &^ (segmentSize - 1) }

// walEnd is the end of the WAL.
func (s *Server) walEnd() postgres.LSN {
	if len(s.wal) == 0 {
		return startLSN
	}
	return s.wal[len(s.wal)-1].lsn
}

// hasWALFrom reports whether pg_wal has the WAL from the segment of l on. There is no archive.
func (s *Server) hasWALFrom(l postgres.LSN) bool { return segmentStart(l) >= s.oldestSegment }

// write appends a row and acknowledges it.
func (s *Server) write(row int) {
	s.set.lastRecordID++
	s.wal = append(s.wal, Record{tl: s.tl, lsn: s.walEnd() + recordSize, Row: row, id: s.set.lastRecordID})
}

// writeCheckpoint appends a checkpoint, to which pg_control points from then on.
func (s *Server) writeCheckpoint() {
	s.checkpoint, s.controlTL, s.minRecovery = s.walEnd(), s.tl, postgres.Position{}
	s.write(recordCheckpoint)
}

// switchSegment fills the rest of the segment.
func (s *Server) switchSegment() {
	s.write(recordOther)
	last := &s.wal[len(s.wal)-1]
	last.lsn = segmentStart(last.lsn) + segmentSize
}

// restartpoint is a standby's equivalent of a checkpoint. It moves pg_control to the newest
// checkpoint that was replayed, and raises the minimum recovery point past the records that changed
// pages.
func (s *Server) restartpoint() {
	min, changed, performed := s.minRecovery.LSN, false, false
	for _, r := range slices.Backward(s.wal) {
		changed = changed || (r.lsn > min && r.changesPages())
		if r.Row == recordCheckpoint && r.lsn-recordSize > s.checkpoint {
			s.checkpoint, s.controlTL, performed = r.lsn-recordSize, r.tl, true
			s.raiseMinRecovery(r.tl, r.lsn)
		}
		if performed || r.lsn <= s.checkpoint {
			break
		}
	}
	if changed || !performed {
		s.raiseMinRecovery(s.tl, s.walEnd())
	}
}

// raiseMinRecovery notes that a standby has to replay at least up to l.
func (s *Server) raiseMinRecovery(tl postgres.Timeline, l postgres.LSN) {
	if l > s.minRecovery.LSN {
		s.minRecovery = postgres.Position{Timeline: tl, LSN: l}
	}
}

// Write appends a row and acknowledges it. Rows are positive numbers.
func (s *Server) Write(row int) {
	s.write(row)
	if !s.Acknowledges(s.walEnd()) {
		s.unconfirmed = s.walEnd()
	}
}

// Position is the end of the WAL.
func (s *Server) Position() postgres.Position {
	return postgres.Position{Timeline: s.tl, LSN: s.walEnd()}
}

// Checkpoint is where the latest checkpoint begins, as pg_control says.
func (s *Server) Checkpoint() postgres.LSN { return s.checkpoint }

// Log is what the server has written or received. It does not change when the server writes more.
func (s *Server) Log() []Record { return s.wal[:len(s.wal):len(s.wal)] }

// Has reports whether the WAL holds this very record.
func (s *Server) Has(r Record) bool {
	i, ok := slices.BinarySearchFunc(s.wal, r, func(x, y Record) int { return int(int64(x.lsn) - int64(y.lsn)) })
	return ok && s.wal[i].id == r.id
}

// HasRow reports whether the WAL holds a row.
func (s *Server) HasRow(row int) bool {
	return slices.ContainsFunc(s.wal, func(r Record) bool { return r.Row == row })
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

// checkPrefix checks that a standby's WAL is a prefix of its upstream's: the newest common
// positions must hold the same records.
func (s *Server) checkPrefix(up *Server) {
	// every row is there once: an older difference would show here, too
	for i := max(0, len(s.wal)-64); i < len(s.wal); i++ {
		if i >= len(up.wal) && up.inRecovery {
			return // another standby, which will receive it as well
		}
		if i >= len(up.wal) || s.wal[i] != up.wal[i] {
			s.set.Broken("the log of %s contradicts that of %s, from which it streams, at record %d",
				s.host.Name(), up.host.Name(), i)
			return
		}
	}
}
