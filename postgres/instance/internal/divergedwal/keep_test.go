package divergedwal

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"
)

// TestMakeSpaceEvictsTheOldest adds 100 bytes to three folders of 100 bytes each. Age decides, and
// not the name.
func TestMakeSpaceEvictsTheOldest(t *testing.T) {
	for limit, want := range map[int64]string{400: "abc", 399: "ac", 200: "a", 199: ""} {
		all := t.TempDir()
		for i, name := range []string{"b", "c", "a", "unfinished"} {
			dir, at := filepath.Join(all, name), time.Unix(int64(1e9+i), 0)
			err := errors.Join(
				os.Mkdir(dir, 0o700),
				os.WriteFile(filepath.Join(dir, "wal"), make([]byte, 100), 0o600),
				os.Chtimes(dir, at, at),
			)
			if err != nil {
				t.Fatal(err)
			}
		}
		added := &divergedWAL{files: []string{"wal"}, segmentSize: 100}
		if err := new(Keeper).makeSpace(all, filepath.Join(all, "unfinished"), added, limit); err != nil {
			t.Fatal(err)
		}
		entries, err := os.ReadDir(all)
		left := ""
		for _, e := range entries {
			left += e.Name()
		}
		if err != nil || left != want {
			t.Errorf("limit %d: %q are left, want %q (%v)", limit, left, want, err)
		}
	}
}
