package observe

import "github.com/tanist-ha/tanist/postgres"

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
		e.Log.Debug("the end of the stopped server's WAL is not known", "error", err)
	} else if end, err := e.Data.LastRecordEnd(d.control, d.stored); err != nil {
		e.Log.Debug("the last record of the stopped server is not known", "error", err)
	} else {
		d.lastRecord = end
	}
	return nil
}

// LacksControl reports whether the latest observation since the last task could not read
// pg_control. It then showed neither another cluster's system identifier nor a rollback.
func (e *Observer) LacksControl() bool { return e.lacksControl.Load() }
