package datadir

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/tanist-ha/tanist/postgres"
)

// pgBackRest restores a control file that is older than the backup.
func TestReplayOfABackupBeginsAtItsLabel(t *testing.T) {
	d, control := &Dir{Path: t.TempDir()}, &postgres.Control{Checkpoint: 0x1742610}
	if from, err := d.ReplaysFrom(control); err != nil || from != control.Checkpoint {
		t.Errorf("without a label: %s, %v", from, err)
	}
	const label = "START WAL LOCATION: 0/4000028 (file 000000010000000000000004)\nCHECKPOINT LOCATION: 0/4000060\n"
	if err := os.WriteFile(filepath.Join(d.Path, "backup_label"), []byte(label), 0o600); err != nil {
		t.Fatal(err)
	}
	if from, err := d.ReplaysFrom(control); err != nil || from != 0x4000028 {
		t.Errorf("with a label: %s, %v", from, err)
	}
}
