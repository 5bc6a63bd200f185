package datadir

import (
	"encoding/binary"
	"fmt"
	"maps"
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

	walXIDAt       = 4
	walTopLevelXID = 252 // with four bytes, before the data of a subtransaction's first record
)

// catalogLocks are the transactions that may have locked a system catalog of any database. A
// subtransaction or a prepared one may stay until all older transactions have ended too.
type catalogLocks map[uint32]bool

// acquire adds the transactions for which a record locks a catalog.
func (held catalogLocks) acquire(r *walReader, record walRecord) error {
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
	for lock := data[4:]; len(lock) > 0; lock = lock[lockSize:] {
		if binary.NativeEndian.Uint32(lock[lockRelationAt:]) < firstUserOID {
			held[binary.NativeEndian.Uint32(lock)] = true
		}
	}
	return nil
}

// release removes the transactions that a record shows to have ended.
func (held catalogLocks) release(r *walReader, record walRecord) error {
	switch kind := record.kind & walXactKinds; {
	case len(held) == 0:
	case record.manager == walXactManager && (kind == walCommits || kind == walAborts):
		var header [walRecordHeader]byte
		if err := r.readHead(record, header[:]); err != nil {
			return err
		}
		delete(held, binary.NativeEndian.Uint32(header[walXIDAt:]))
	case record.manager == walStandbyManager && record.kind == walRunningXacts:
		list, err := r.dataHead(record, runningHeadSize)
		if err != nil {
			return err
		}
		oldest := binary.NativeEndian.Uint32(list[runningOldestAt:])
		maps.DeleteFunc(held, func(xid uint32, _ bool) bool { return int32(xid-oldest) < 0 }) // ids wrap around
	}
	return nil
}
