package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
)

// undoneSuffix names a link whose target is the first timeline of the last restore that was rolled
// back, and the system identifier. That is needed because a major upgrade or a new cluster begins
// on timeline 1 again.
const (
	undoneSuffix = ".undone"
	undoneFormat = "%d-of-%s"
)

// AnyCluster stands for a system identifier that could not be read. The record then applies to all
// data on an earlier timeline.
const AnyCluster = "unknown"

// NoteUndone records that a rollback abandons timeline t and the later ones of that cluster.
func (d *Dir) NoteUndone(systemID string, t postgres.Timeline) error {
	return disk.Link(fmt.Sprintf(undoneFormat, uint32(t), systemID), d.Beside(undoneSuffix))
}

// PredatesUndoneRestore reports whether a rollback has brought back these data, and pg_control does
// not show a later timeline yet. The newest timelines in the archive may then be abandoned ones.
func (d *Dir) PredatesUndoneRestore() (bool, error) {
	text, err := os.Readlink(d.Beside(undoneSuffix))
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	} else if err != nil {
		return false, err
	}
	var undone uint32
	var systemID string
	if _, err := fmt.Sscanf(text, undoneFormat, &undone, &systemID); err != nil {
		return false, fmt.Errorf("read the link %s: %w (hint: delete it)", d.Beside(undoneSuffix), err)
	}
	if own, err := d.ReadSystemID(); own != systemID && systemID != AnyCluster {
		return false, err
	}
	c, isKnown := d.peekControl()
	return !isKnown || max(c.Timeline, c.MinRecoveryTimeline) < postgres.Timeline(undone), nil
}
