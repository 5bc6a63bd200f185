package datadir

import (
	"context"
	"encoding/binary"
	"errors"

	"github.com/tanist-ha/tanist/postgres"
)

// Records whose data begin with an OID (PostgreSQL source, pg_control.h and relmapper.h).
const (
	walNextOID       = 0x30 // record type of resource manager 0: the counter's new value
	walRelmapManager = 7    // the database whose pg_filenode.map was written
)

// oidCounter is what a recovery learns about file numbers from the WAL.
type oidCounter struct {
	// next is the first OID that a primary assigns after this WAL.
	next uint32
	// remapped has the databases whose pg_class may have been created since the last checkpoint.
	remapped map[uint32]bool
}

// readOIDCounter reads the WAL that the next start replays. No server may be running.
func (d *Dir) readOIDCounter(ctx context.Context, c *postgres.Control) (*oidCounter, error) {
	r, err := d.replayReader(c)
	if err != nil {
		return nil, err
	}
	defer r.close()
	checkpoint, err := r.record(c.Checkpoint)
	if err != nil {
		return nil, err
	}
	counter := &oidCounter{remapped: map[uint32]bool{}}
	if counter.next, err = r.oidAt(checkpoint, r.format.nextOIDAt); err != nil {
		return nil, err
	}
	record, err := r.redoRecord(c.Checkpoint)
	if err != nil {
		return nil, err
	}
	for ; err == nil; record, err = r.recordAfter(record) {
		if err := errors.Join(counter.apply(r, record), ctx.Err()); err != nil {
			return nil, err
		}
	}
	if !errors.Is(err, errNoRecord) {
		return nil, err
	}
	return counter, nil
}

// apply follows PostgreSQL's xlog_redo, which ignores the counter of an online checkpoint.
func (c *oidCounter) apply(r *walReader, record walRecord) (err error) {
	switch {
	case record.manager == 0 && record.kind == walNextOID:
		c.next, err = r.oidAt(record, 0)
	case record.manager == 0 && record.kind == walShutdownCheckpoint:
		c.next, err = r.oidAt(record, r.format.nextOIDAt)
	case record.manager == walRelmapManager:
		var database uint32
		database, err = r.oidAt(record, 0)
		c.remapped[database] = true
	}
	return err
}

// oidAt reads an OID from the data of a record.
func (r *walReader) oidAt(record walRecord, offset int) (uint32, error) {
	data, err := r.dataHead(record, offset+4)
	if err != nil {
		return 0, err
	}
	return binary.NativeEndian.Uint32(data[offset:]), nil
}
