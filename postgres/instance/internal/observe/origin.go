package observe

import (
	"errors"
	"io/fs"

	"github.com/tanist-ha/tanist/postgres"
)

// readOrigin reads what can show that the data directory was replaced, or lacks a part.
func (e *Observer) readOrigin(d *diskFacts) (err error) {
	if d.replaced, err = e.Data.ReadReplaced(); err != nil {
		return err
	}
	if d.control == nil || d.dataDir != postgres.DataDirReady || e.Server.Running() != nil {
		return nil
	}
	d.restored, d.incomplete = e.Data.IsRestored(), e.checkVolumes(d.control)
	if d.stored, err = e.Data.Stored(d.control); err != nil {
		e.logUnknownWALEnd(err)
		return nil
	}
	e.isWALUnreadable.Store(false)
	if end, err := e.Data.LastRecordEnd(d.control, d.stored); err != nil {
		e.Log.Debug("the last record of the stopped server is not known", "error", err)
	} else {
		d.lastRecord = end
	}
	return nil
}

// logUnknownWALEnd warns once of WAL that cannot be read. It is normal that a backup has none.
func (e *Observer) logUnknownWALEnd(err error) {
	_, isIO := errors.AsType[*fs.PathError](err)
	if isIO && !errors.Is(err, fs.ErrNotExist) && !e.isWALUnreadable.Swap(true) {
		e.Log.Warn("the stopped server's WAL cannot be read, so a rolled-back data directory would go unnoticed "+
			"(hint: check the volume and the permissions of pg_wal)", "error", err)
		return
	}
	e.Log.Debug("the end of the stopped server's WAL is not known", "error", err)
}

// LacksControl reports whether the latest observation since the last task could not read
// pg_control. It then showed neither another cluster's system identifier nor a rollback.
func (e *Observer) LacksControl() bool { return e.lacksControl.Load() }
