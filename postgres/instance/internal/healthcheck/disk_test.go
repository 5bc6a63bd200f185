package healthcheck

import (
	"testing"

	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/datadir"
)

// A leader hands over for a disk that fails, and a standby stays out of elections.
func TestLackOfDescriptorsIsNoFailureOfTheDisk(t *testing.T) {
	dir := t.TempDir()
	c := &Checkup{Data: &datadir.Dir{Path: dir}}
	var before unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_NOFILE, &before); err != nil {
		t.Fatal(err)
	}
	if err := unix.Setrlimit(unix.RLIMIT_NOFILE, &unix.Rlimit{Max: before.Max}); err != nil {
		t.Fatal(err)
	}
	found := c.probeDisk("the data directory", dir, writeTestPage)
	if err := unix.Setrlimit(unix.RLIMIT_NOFILE, &before); err != nil {
		t.Fatal(err)
	}
	if len(found) != 1 || found[0].Kind != postgres.OutOfFiles || found[0].Kind.Disk() {
		t.Errorf("without descriptors: %v", found)
	}
	found = c.probeDisk("the data directory", dir+"/missing", writeTestPage)
	if len(found) != 1 || !found[0].Kind.Disk() {
		t.Errorf("a write that fails: %v", found)
	}
}
