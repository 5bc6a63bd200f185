package disk

import (
	"errors"
	"os"
	"testing"
)

func TestMoveToAnotherFileSystem(t *testing.T) {
	other, err := os.MkdirTemp("/dev/shm", "move")
	if err != nil {
		t.Skip("no second file system:", err)
	}
	defer os.RemoveAll(other)
	from := t.TempDir() + "/wal"
	if err := errors.Join(MakeFolder(from+"/status"), Write(from+"/status/file", []byte("kept"), 0o600)); err != nil {
		t.Fatal(err)
	}
	err = Move(from, other+"/wal")
	if got, _ := os.ReadFile(other + "/wal/status/file"); err != nil || string(got) != "kept" || SurelyExists(from) {
		t.Errorf("%q, %v; the original exists: %t", got, err, SurelyExists(from))
	}
}
