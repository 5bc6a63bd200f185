package datadir

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"slices"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
)

// CREATE TABLESPACE does not flush the folder that it creates. After a power cut the link may be
// there without it, on all members at once, and PostgreSQL relies on the replay.

// The record of that command (PostgreSQL source, rmgrlist.h and tablespace.h). Its data begin with
// the OID.
const (
	walTablespaceManager = 5
	walCreateTablespace  = 0x00
)

// isNewTablespace reports whether a power cut explains why a tablespace has no folder, and the next
// start will rebuild all of it. A folder that the watch has recorded was flushed, so its absence
// means that the volume is not mounted.
func (d *Dir) isNewTablespace(c *postgres.Control, link string, oid uint32) bool {
	if d.mayBeRecorded(link) {
		return false
	}
	isCreated, err := d.replaysCreation(c, oid)
	if err != nil && !errors.Is(err, errNoRecord) {
		d.Log.Debug("could not search the WAL for the creation of a tablespace", "oid", oid, "error", err)
	}
	return isCreated
}

// mayBeRecorded reports whether the watch has recorded a link for the last server, on any boot.
func (d *Dir) mayBeRecorded(link string) bool {
	all, err := d.recordedTablespaces()
	if errors.Is(err, fs.ErrNotExist) {
		return !d.IsStateDurable()
	}
	return err != nil || slices.ContainsFunc(all, func(t tablespace) bool { return t.Link.Path == link })
}

// flushIfNew makes the folder of a tablespace durable before the watch records it. A flush may take
// long, and the watch stands still meanwhile, so it is not repeated for each postmaster.
func (d *Dir) flushIfNew(link fileIdentity) {
	all, _ := d.recordedTablespaces() // without a record, each is new
	if slices.ContainsFunc(all, func(t tablespace) bool { return t.Link == link }) {
		return
	}
	if err := disk.SyncFolder(link.Path); err != nil {
		d.Log.Warn("could not flush the location of a tablespace", "location", linkTarget(link.Path), "error", err)
	}
}

func (d *Dir) recordedTablespaces() ([]tablespace, error) {
	var r tablespaceRecord
	raw, err := os.ReadFile(d.Beside(tablespacesSuffix))
	if err == nil {
		err = json.Unmarshal(raw, &r)
	}
	return r.Spaces, err
}

// replaysCreation searches pg_wal from the redo position of the last checkpoint on. It returns
// errNoRecord at the end of the WAL.
func (d *Dir) replaysCreation(c *postgres.Control, oid uint32) (bool, error) {
	r, err := d.replayReader(c)
	if err != nil {
		return false, err
	}
	defer r.close()
	record, err := r.redoRecord(c.Checkpoint)
	for ; err == nil; record, err = r.recordAfter(record) {
		if record.manager != walTablespaceManager || record.kind != walCreateTablespace {
			continue
		}
		if data, err := r.dataHead(record, 4); err != nil || binary.NativeEndian.Uint32(data) == oid {
			return err == nil, err
		}
	}
	return false, err
}
