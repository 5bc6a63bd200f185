package staging

import (
	"testing"

	"github.com/tanist-ha/tanist/postgres/instance/internal/layout"
)

// After a disaster the volume has no contents that could be moved into a subdirectory.
func TestRecordedMountPointNeedsALink(t *testing.T) {
	err := jobIn(t).checkRecorded(layout.Location{Link: layout.Tablespaces + "/16384", Path: "/proc"})
	checkError(t, err, "make /proc a symbolic link")
}
