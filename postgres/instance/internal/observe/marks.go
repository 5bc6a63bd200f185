package observe

import (
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
)

// readMarks reads the files whose absence permits something, such as a promotion or a rewind. So an
// error must not count as their absence.
func (e *Observer) readMarks(d *diskFacts) (err error) {
	if d.standby, err = disk.Lookup(e.Data.Under("standby.signal")); err != nil {
		return err
	}
	if d.standby {
		if d.restoreFile, d.restoreError, err = e.Conf.RestoreError(); err != nil {
			return err
		}
	}
	if d.nameTaken, err = e.Data.IsNameTaken(); err != nil {
		return err
	}
	if d.knowsMembers, err = e.Data.KnowsMembers(); err != nil {
		return err
	}
	d.unarchived, err = e.Data.CachedUnarchived(&e.ready)
	if d.dataDir != postgres.DataDirReady {
		return nil
	}
	// A running server keeps its WAL, and must stay managed. A missing volume has its own finding.
	if err != nil && d.incomplete == nil && e.Server.Running() == nil {
		return err
	}
	d.primaryLost, err = e.Data.WasPrimaryLost()
	return err
}
