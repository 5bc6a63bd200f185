package datadir

import (
	"encoding/binary"
	"fmt"
	"slices"
	"time"
)

// A standby takes each ACCESS EXCLUSIVE lock that its primary logs, and holds it until the WAL says
// that the transaction has ended. Such a lock on a system catalog blocks logins and queries, also
// those of pg_locks. So this file follows the locks as standby_redo does (PostgreSQL source).

// The records that take and release locks (PostgreSQL source, standbydefs.h, xact.h, xlogrecord.h).
const (
	walStandbyLock           = 0x00
	lockSize, lockRelationAt = 12, 8

	walXactManager                      = 1
	walXactKinds, walCommits, walAborts = 0x70, 0x00, 0x20
	walCommitsPrepared                  = 0x30

	walOrigin      = 253 // with two bytes, before the data of a replicated transaction
	walXIDAt       = 4
	walTopLevelXID = 252 // with four bytes, before the data of a subtransaction's first record
)

// catalogLocks are the transactions that may have locked a system catalog of any database. A
// subtransaction or a prepared one may stay until all older transactions have ended too.
//
// A delayed standby waits only at commits. So the time of a record is that of the latest commit up
// to it, and the record is replayed when the delay has passed since.
type catalogLocks struct {
	since      map[uint32]time.Time // by transaction, of those that the WAL does not release
	released   []lockSpan           // only with a delay
	lastCommit time.Time            // likewise
}

// lockSpan has the times of the records that take and release a lock.
type lockSpan struct{ from, until time.Time }

// areHeld reports whether a standby with that apply delay holds one of the locks.
func (l *catalogLocks) areHeld(now time.Time, delay time.Duration) bool {
	replayed := now.Add(-delay)
	for _, from := range l.since {
		if !from.After(replayed) {
			return true
		}
	}
	return slices.ContainsFunc(l.released, func(s lockSpan) bool {
		return !s.from.After(replayed) && s.until.After(replayed)
	})
}

// acquire adds the transactions for which a record locks a catalog.
func (l *catalogLocks) acquire(r *walReader, record walRecord) error {
	if record.manager != walStandbyManager || record.kind != walStandbyLock {
		return nil
	}
	head, err := r.dataHead(record, 4)
	if err != nil {
		return err
	}
	size := 4 + lockSize*int64(binary.NativeEndian.Uint32(head))
	if size > int64(record.end-record.start) {
		return fmt.Errorf("the list of locks at %s has an unknown format", record.start)
	}
	data, err := r.dataHead(record, int(size))
	if err != nil {
		return err
	}
	if l.since == nil {
		l.since = map[uint32]time.Time{}
	}
	for lock := data[4:]; len(lock) > 0; lock = lock[lockSize:] {
		xid := binary.NativeEndian.Uint32(lock)
		if _, isKnown := l.since[xid]; !isKnown && binary.NativeEndian.Uint32(lock[lockRelationAt:]) < firstUserOID {
			l.since[xid] = l.lastCommit
		}
	}
	return nil
}

// release ends the locks of the transactions that a record shows to have ended.
func (l *catalogLocks) release(r *walReader, record walRecord, delay time.Duration) error {
	kind := record.kind & walXactKinds
	if delay > 0 && record.manager == walXactManager && (kind == walCommits || kind == walCommitsPrepared) {
		if err := l.noteCommit(r, record); err != nil {
			return err
		}
	}
	switch {
	case len(l.since) == 0:
	case record.manager == walXactManager && (kind == walCommits || kind == walAborts):
		var header [walRecordHeader]byte
		if err := r.readHead(record, header[:]); err != nil {
			return err
		}
		l.end(binary.NativeEndian.Uint32(header[walXIDAt:]))
	case record.manager == walStandbyManager && record.kind == walRunningXacts:
		list, err := r.dataHead(record, runningHeadSize)
		if err != nil {
			return err
		}
		oldest := binary.NativeEndian.Uint32(list[runningOldestAt:])
		for xid := range l.since {
			if int32(xid-oldest) < 0 { // ids wrap around
				l.end(xid)
			}
		}
	}
	return nil
}

// noteCommit reads the time of a commit record, in microseconds since the year 2000.
func (l *catalogLocks) noteCommit(r *walReader, record walRecord) error {
	data, err := r.dataHead(record, 8)
	if err != nil {
		return err
	}
	epoch := time.Date(2000, time.January, 1, 0, 0, 0, 0, time.UTC)
	if at := epoch.Add(time.Duration(binary.NativeEndian.Uint64(data)) * time.Microsecond); at.After(l.lastCommit) {
		l.lastCommit = at
	}
	return nil
}

func (l *catalogLocks) end(xid uint32) {
	if from, isHeld := l.since[xid]; isHeld && l.lastCommit.After(from) {
		l.released = append(l.released, lockSpan{from, l.lastCommit})
	}
	delete(l.since, xid)
}
