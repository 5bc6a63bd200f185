package datadir

import (
	"fmt"
	"os"
	"path/filepath"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
)

// Up to PostgreSQL 14, an exclusive backup keeps a backup_label in the primary's own data
// directory. After a crash, PostgreSQL takes the directory for a restored backup. It then needs all
// WAL since the backup began, and pg_control keeps waiting for the backup's end, which was never
// logged.

// CancelExclusiveBackup renames the label of an exclusive backup that the last postmaster began, as
// a fast shutdown does. Call it only at the moment when that postmaster has exited: later, the
// label may be that of a backup that was restored since.
func (d *Dir) CancelExclusiveBackup() (cancelled bool, err error) {
	label, err := d.readBackupLabel()
	if err != nil || label == nil || label.method != "pg_start_backup" {
		return false, err
	}
	path := filepath.Join(d.Path, "backup_label")
	made, err := os.Stat(path)
	if err != nil {
		return false, err
	}
	started, err := os.Stat(filepath.Join(d.Path, "postmaster.opts")) // written at each start
	if err != nil || !made.ModTime().After(started.ModTime()) {
		return false, err
	}
	if err := os.Rename(path, path+".old"); err != nil {
		return false, fmt.Errorf("cancel the exclusive backup: %w", err)
	}
	return true, disk.SyncFolder(d.Path)
}

// AwaitsEndOfBackup reports whether a former primary has recovered from a crash during an exclusive
// backup. As a standby it never becomes consistent.
func AwaitsEndOfBackup(c *postgres.Control) bool {
	return c.State == postgres.ControlShutDown && c.BackupStart != 0
}
