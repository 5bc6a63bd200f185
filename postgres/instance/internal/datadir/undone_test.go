package datadir

import (
	"encoding/binary"
	"errors"
	"os"
	"path/filepath"
	"testing"
)

// TestUndoneRestoreOfAnotherCluster keeps the record of a rollback while a major upgrade or a new
// bootstrap replaces the data. It must not apply to them.
func TestUndoneRestoreOfAnotherCluster(t *testing.T) {
	parent := t.TempDir()
	d := &Dir{Path: filepath.Join(parent, "data"), StateDir: parent}
	if err := os.MkdirAll(filepath.Dir(d.ControlPath()), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := d.NoteUndone("7", 3); err != nil {
		t.Fatal(err)
	}
	for systemID, want := range map[uint64]bool{7: true, 8: false} {
		if err := os.WriteFile(d.ControlPath(), binary.NativeEndian.AppendUint64(nil, systemID), 0o600); err != nil {
			t.Fatal(err)
		}
		if got, err := d.PredatesUndoneRestore(); got != want || err != nil {
			t.Errorf("system identifier %d: %v, %v", systemID, got, err)
		}
	}
	if err := errors.Join(os.Remove(d.ControlPath()), os.Mkdir(d.ControlPath(), 0o700)); err != nil {
		t.Fatal(err)
	}
	if got, err := d.PredatesUndoneRestore(); err == nil {
		t.Errorf("got the answer %v although pg_control cannot be read", got)
	}
}
