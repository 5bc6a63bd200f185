package archive

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/tanist-ha/tanist/postgres/instance/internal/datadir"
)

func TestHistoryOfReplacedDataIsNoGap(t *testing.T) {
	var a Archiver
	a.Data = &datadir.Dir{Path: t.TempDir()}
	if err := a.markHistory(2, ".ready"); err != nil {
		t.Errorf("in an empty data directory: %v", err)
	}
	if err := os.Mkdir(filepath.Dir(a.Data.HistoryPath(2)), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(a.Data.HistoryPath(2), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := a.markHistory(2, ".ready"); err == nil {
		t.Error("a history file could not be queued, and there is no error")
	}
}
