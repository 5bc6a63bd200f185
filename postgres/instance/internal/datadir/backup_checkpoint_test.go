package datadir

import (
	"os"
	"testing"

	"github.com/tanist-ha/tanist/postgres"
)

func TestBackupCheckpoint(t *testing.T) {
	d := &Dir{Path: t.TempDir()}
	if _, err := d.BackupCheckpoint(&postgres.Control{Checkpoint: voidCheckpoint}); err == nil {
		t.Error("no error without a label")
	}
	const label = "START WAL LOCATION: 0/2000028 (file 000000010000000000000002)\nCHECKPOINT LOCATION: 0/2000060\n"
	if err := os.WriteFile(d.Under("backup_label"), []byte(label), 0o600); err != nil {
		t.Fatal(err)
	}
	for in, want := range map[postgres.LSN]postgres.LSN{voidCheckpoint: 0x2000060, 0x3000060: 0x3000060} {
		if got, err := d.BackupCheckpoint(&postgres.Control{Checkpoint: in}); got != want || err != nil {
			t.Errorf("with %s in pg_control: %s, %v", in, got, err)
		}
	}
}
