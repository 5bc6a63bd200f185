package staging

import (
	"errors"
	"os"
	"syscall"
	"testing"

	"github.com/tanist-ha/tanist/postgres/instance/internal/datadir"
)

func TestUnreadableManifestIsNotAbsent(t *testing.T) {
	var j job
	j.data = &datadir.Dir{Path: t.TempDir()}
	const label = "START WAL LOCATION: 0/2000028 (file 000000010000000000000002)\n"
	must(t, os.WriteFile(j.data.Under("backup_label"), []byte(label), 0o600))
	must(t, j.checkManifest(t.Context()))
	must(t, os.Symlink("backup_manifest", j.data.Under("backup_manifest")))
	if err := j.checkManifest(t.Context()); !errors.Is(err, syscall.ELOOP) {
		t.Errorf("got %v", err)
	}
}
