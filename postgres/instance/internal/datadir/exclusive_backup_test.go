package datadir

import (
	"os"
	"path/filepath"
	"testing"
	"time"
)

func TestOnlyTheLastPostmastersExclusiveBackupIsCancelled(t *testing.T) {
	for name, tc := range map[string]struct {
		method     string
		afterStart time.Duration
		want       bool
	}{
		"begun by that postmaster":   {"pg_start_backup", time.Minute, true},
		"restored before its start":  {"pg_start_backup", -time.Minute, false},
		"the label of a base backup": {"streamed", time.Minute, false},
	} {
		t.Run(name, func(t *testing.T) {
			d, started := &Dir{Path: t.TempDir()}, time.Unix(1e9, 0)
			write := func(file, text string, at time.Time) {
				path := filepath.Join(d.Path, file)
				if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
					t.Fatal(err)
				}
				if err := os.Chtimes(path, at, at); err != nil {
					t.Fatal(err)
				}
			}
			const location = "START WAL LOCATION: 0/4000028 (file 000000010000000000000004)\n" +
				"CHECKPOINT LOCATION: 0/4000060\n"
			write("postmaster.opts", "", started)
			write("backup_label", location+"BACKUP METHOD: "+tc.method+"\n", started.Add(tc.afterStart))
			cancelled, err := d.CancelExclusiveBackup()
			_, gone := os.Stat(filepath.Join(d.Path, "backup_label"))
			if err != nil || cancelled != tc.want || os.IsNotExist(gone) != tc.want {
				t.Errorf("cancelled %t, want %t; error %v; the label: %v", cancelled, tc.want, err, gone)
			}
		})
	}
}
