package datadir

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/tanist-ha/tanist/postgres"
)

// A standby admits clients only when its WAL has told it all running transactions. The list that a
// primary logs is incomplete while one of them has more than 64 subtransactions. No setting changes
// that, and before version 18 nothing but a debug message tells it from a recovery that still runs.
// So this file reads the WAL as ProcArrayApplyRecoveryInfo does (PostgreSQL source).

// The record with that list (PostgreSQL source, standbydefs.h).
const (
	walStandbyManager = 8
	walRunningXacts   = 0x10
	walLongData       = 254 // like walShortData, with a length of four bytes

	runningOverflowAt, runningNextAt, runningOldestAt, runningHeadSize = 8, 12, 16, 20
)

// SnapshotScan is how far the WAL since a standby's last checkpoint was read.
type SnapshotScan struct {
	// Delay is recovery_min_apply_delay. The standby may be hours away from the record that lets
	// clients in.
	Delay time.Duration
	// IsOpen says that the standby has its snapshot. The scan then looks for locks on catalogs.
	IsOpen bool

	checkpoint postgres.LSN
	timeline   postgres.Timeline
	heldAt     postgres.LSN // see HeldSwitch
	last       walRecord
	isPending  bool   // the first list was incomplete
	nextXID    uint32 // of that list: the wait is over when all earlier ones have ended
	isReady    bool
	locks      catalogLocks
}

// opens reports whether the standby admits clients as soon as it has replayed what was read.
func (s *SnapshotScan) opens() bool { return s.isReady && (s.Delay == 0 || !s.isPending) }

// isBlocked reports whether the standby needs more WAL than was read to serve clients.
func (s *SnapshotScan) isBlocked() bool {
	return s.isPending && !s.opens() || s.locks.areHeld(time.Now(), s.Delay)
}

// MayBeAtSwitch reports whether the standby may have replayed nothing of its newest timeline.
func (s *SnapshotScan) MayBeAtSwitch() bool { return s.heldAt != 0 }

// EndIfBlocked returns the end of a running standby's WAL, if all of it is not enough to serve
// clients. Otherwise it returns zero. After an error, the next call continues the scan.
func (d *Dir) EndIfBlocked(ctx context.Context, s *SnapshotScan) (postgres.Position, error) {
	var none postgres.Position
	c, err := d.ReadControl(ctx)
	if err != nil || c.State != postgres.ControlArchiveRecovery {
		return none, err
	}
	if incomplete, err := d.NeverConsistent(c); err != nil || incomplete {
		return none, err
	}
	if err := d.resetIfOutdated(s, c); err != nil {
		return none, err
	}
	h, err := d.ReadHistory(s.timeline)
	if err != nil {
		return none, err
	}
	r := &walReader{
		dir: filepath.Join(d.Path, "pg_wal"), timeline: s.timeline, history: h, segmentSize: c.WALSegmentSize,
	}
	defer r.close()
	if err := s.advance(ctx, r); err != nil {
		return none, fmt.Errorf("read the WAL after %s: %w", s.last.end, err)
	}
	end := postgres.Position{Timeline: s.timeline, LSN: s.last.end}
	isConsistent := end.LSN >= c.MinRecoveryEnd && end.Timeline >= c.MinRecoveryTimeline
	if !s.isBlocked() || !isConsistent || timelineAt(end.Timeline, h, end.LSN) != end.Timeline {
		return none, nil
	}
	switch after, err := d.ReadControl(ctx); {
	case err != nil || after.State != c.State:
		return none, err
	case after.Checkpoint != c.Checkpoint:
		return none, errors.New("a restartpoint may have recycled WAL while it was read")
	}
	return end, nil
}

// resetIfOutdated begins the scan again if the standby's way through the WAL has changed.
func (d *Dir) resetIfOutdated(s *SnapshotScan, c *postgres.Control) error {
	stored, err := d.Stored(c)
	if err != nil {
		return err
	}
	heldAt, err := d.HeldSwitch(c)
	if err != nil {
		return err
	}
	if s.checkpoint != c.Checkpoint || s.timeline != stored.Timeline || s.heldAt != heldAt {
		*s = SnapshotScan{
			Delay: s.Delay, IsOpen: s.IsOpen, checkpoint: c.Checkpoint, timeline: stored.Timeline, heldAt: heldAt,
		}
	}
	return nil
}

// advance reads up to the end of the WAL, or up to the record that lets clients in.
func (s *SnapshotScan) advance(ctx context.Context, r *walReader) error {
	for !s.opens() {
		next, err := s.nextRecord(r)
		if errors.Is(err, errNoRecord) && s.last.end != 0 {
			return nil
		}
		if err == nil {
			err = s.apply(r, next)
		}
		if err != nil {
			return err
		}
		if s.last = next; ctx.Err() != nil {
			return context.Cause(ctx)
		}
	}
	return nil
}

// nextRecord begins at the redo position of the checkpoint, as a recovery does.
func (s *SnapshotScan) nextRecord(r *walReader) (walRecord, error) {
	if s.last.end != 0 {
		return r.recordAfter(s.last)
	}
	return r.redoRecord(s.checkpoint)
}

// apply records what a record says about the running transactions.
func (s *SnapshotScan) apply(r *walReader, record walRecord) error {
	switch mayBeUnreplayed := s.MayBeAtSwitch() && record.start >= s.heldAt; {
	case s.IsOpen && mayBeUnreplayed:
		return s.locks.acquire(r, record)
	case s.IsOpen:
		return errors.Join(s.locks.acquire(r, record), s.locks.release(r, record, s.Delay))
	case s.isReady, mayBeUnreplayed:
		return nil
	case record.manager == 0 && record.kind == walShutdownCheckpoint:
		s.isReady = true
		return nil
	case record.manager != walStandbyManager || record.kind != walRunningXacts:
		return nil
	}
	list, err := r.dataHead(record, runningHeadSize)
	if err != nil {
		return err
	}
	if list[runningOverflowAt] == 0 {
		s.isReady = true
		return nil
	}
	if !s.isPending {
		s.isPending, s.nextXID = true, binary.NativeEndian.Uint32(list[runningNextAt:])
	}
	oldest := binary.NativeEndian.Uint32(list[runningOldestAt:])
	s.isReady = int32(oldest-s.nextXID) >= 0 // ids wrap around
	return nil
}
