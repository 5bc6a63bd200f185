package pgmodel

import (
	"slices"

	"github.com/tanist-ha/tanist/postgres"
)

// foreignBranch is a timeline in the archive that no server of the cluster has written.
type foreignBranch struct {
	sysid   string
	tl      postgres.Timeline
	history postgres.History
	wal     []Record // from the start of the cluster on
}

// ArchiveForeignTimeline does what a test restore of a primary does if it keeps archive_command: it
// takes the next timeline, writes a little, and leaves that in the cluster's archive.
func (s *Server) ArchiveForeignTimeline() {
	test := s.Snapshot().data
	test.history = append(slices.Clip(s.history), postgres.Switch{Parent: s.tl, LSN: s.walEnd()})
	test.tl++
	test.write(recordOther)
	test.writeCheckpoint()
	test.write(recordPage)
	s.set.foreign = &foreignBranch{s.sysid, test.tl, test.history, test.wal}
}

// followForeignTimeline runs before a start as a standby. PostgreSQL asks the archive for the
// history of the next timeline, and follows it unless its data have passed the fork. Its own WAL
// after the fork is then never replayed.
func (s *Server) followForeignTimeline(newest postgres.Timeline) {
	b := s.set.foreign
	if b == nil || b.sysid != s.sysid || s.backup != nil || b.tl != s.newestTimelineAfter(s.controlTL)+1 {
		return
	}
	if newest != 0 && b.tl > newest {
		return // its history is hidden
	}
	fork := b.history[len(b.history)-1]
	if fork.Parent != s.tl || s.checkpoint >= fork.LSN || s.minRecovery.LSN > fork.LSN {
		return
	}
	s.wal, s.historyFiles[b.tl] = slices.Clone(b.wal), b.history
	s.updateTimeline()
}

// replaceForeignTimeline runs after a promotion. The archive has one history file for each number.
func (s *Server) replaceForeignTimeline() {
	if b := s.set.foreign; b != nil && b.tl <= s.tl {
		s.set.foreign = nil
	}
}
