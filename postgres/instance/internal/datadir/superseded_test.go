package datadir

import (
	"path/filepath"
	"slices"
	"testing"
)

func TestSupersededSegmentsAreNotArchived(t *testing.T) {
	d := &Dir{Path: t.TempDir()}
	for _, name := range []string{
		"000000010000000000000005", // whole, and perhaps not archived
		"000000010000000000000006", // timeline 2 begins here
		"000000020000000000000006",
		"000000020000000000000007", // timeline 3 begins here; queued by this server as the primary
		"archive_status/000000020000000000000007.ready",
		"000000030000000000000007",
	} {
		mustWrite(t, filepath.Join(d.Path, "pg_wal", name), "")
	}
	if err := d.ExcludeSuperseded(); err != nil {
		t.Fatal(err)
	}
	done, err := filepath.Glob(d.Path + "/pg_wal/archive_status/*.done")
	if want := []string{d.Path + "/pg_wal/archive_status/000000010000000000000006.done"}; !slices.Equal(done, want) {
		t.Errorf("got %q, %v", done, err)
	}
}
