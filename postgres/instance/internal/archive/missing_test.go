package archive

import (
	"os"
	"path/filepath"
	"testing"
)

// A restored copy has the system identifier of the data that it replaces, and may have their
// timeline. The cell call/restore-rollback/pgbackrest-restore-1/keeps-failing has shown that.
func TestRestoredCopyIsAnotherDataDirectory(t *testing.T) {
	path := filepath.Join(t.TempDir(), "pg_control")
	write := func() {
		if err := os.WriteFile(path, []byte("the same content"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write()
	isReplaced := watchFile(path)
	if write(); isReplaced() {
		t.Error("a checkpoint counts as a replacement")
	}
	if err := os.Rename(path, path+".before"); err != nil {
		t.Fatal(err)
	}
	if !isReplaced() || !watchFile(path)() {
		t.Error("a missing file does not count as replaced")
	}
	if write(); !isReplaced() {
		t.Error("a copy counts as the same file")
	}
}
