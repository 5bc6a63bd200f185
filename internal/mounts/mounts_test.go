package mounts

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/internal/files"
)

// newMountTables returns a directory in which "late volume" is configured but not mounted.
func newMountTables(t *testing.T) (m Tables, root string) {
	root = files.Resolve(t.TempDir())
	m = Tables{configured: root + "/fstab", mounted: root + "/mounts"}
	const fstab = "UUID=1 / ext4\nUUID=2 none swap\n#UUID=3 ROOT/old ext4\nUUID=4 ROOT/mounted/ ext4\n" +
		`UUID=5 ROOT/late\040volume ext4 nofail` + "\n"
	err := errors.Join(
		os.WriteFile(m.configured, []byte(strings.ReplaceAll(fstab, "ROOT", root)), 0o600),
		os.WriteFile(m.mounted, []byte("/dev/sdb "+root+"/mounted ext4 rw 0 0\n"), 0o600),
		os.MkdirAll(root+"/late volume/empty", 0o700), os.MkdirAll(root+"/late volume/full/base", 0o700),
		os.Symlink("late volume", root+"/link"))
	if err != nil {
		t.Fatal(err)
	}
	return m, root
}

func TestMissingVolume(t *testing.T) {
	m, root := newMountTables(t)
	for dir, waits := range map[string]bool{
		"late volume/data": true, "late volume/empty": true, "link/15/data": true,
		"late volume/full": false, "late volume2/data": false, "mounted/data": false, "old/data": false,
	} {
		if got := m.Missing(filepath.Join(root, dir)); (got == root+"/late volume") != waits {
			t.Errorf("%s waits for %q", dir, got)
		}
	}
}

// writerFunc calls a function for each line of the log.
type writerFunc func(line string) error

func (w writerFunc) Write(p []byte) (int, error) { return len(p), w(string(p)) }

func TestAwaitVolumeOfEtcd(t *testing.T) {
	m, root := newMountTables(t)
	var logged string
	mount := writerFunc(func(line string) error {
		logged = line
		return os.WriteFile(m.mounted, []byte("/dev/sdc "+root+`/late\040volume ext4 rw 0 0`), 0o600)
	})
	err := m.Await(t.Context(), slog.New(slog.NewTextHandler(mount, nil)), "", root+"/late volume/etcd")
	if err != nil || !strings.Contains(logged, "late volume") {
		t.Errorf("got %v, and the log has %q", err, logged)
	}
}
