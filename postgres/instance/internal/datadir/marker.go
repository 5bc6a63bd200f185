package datadir

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
)

// Marker records, beside the data directory, what was being done to it. It is on disk before the
// first change and is removed after the first successful start, or with the last file. pg_rewind
// deletes files that its source lacks, so it cannot be inside.
type Marker struct {
	Work postgres.TaskKind `json:"work"` // bootstrap, clone, rewind or wipe
	// Whole says that the work was finished: the directory may be started, as a standby.
	Whole bool `json:"whole"`
	// Made is what an unfinished clone has made or taken over outside of the data directory.
	Made []fileIdentity `json:"made,omitempty"`
	// WAL is the WAL directory that it has taken over. Only the WAL files in there are its own.
	WAL *fileIdentity `json:"wal,omitempty"`
	// Of identifies the data that the work applies to. WriteMarker sets it; older versions did not.
	Of *dirIdentity `json:"of,omitempty"`
}

func (m *Marker) has(f fileIdentity) bool { return slices.Contains(m.Made, f) }

// recordWAL passes over a directory that cannot be inspected: nothing is then deleted in it.
func (m *Marker) recordWAL(folder string) {
	if f, err := identify(resolve(folder)); err == nil {
		m.WAL = &f
	}
}

const markerSuffix = ".unfinished"

// MarkerPath names the marker.
func (d *Dir) MarkerPath() string { return d.Beside(markerSuffix) }

// ReadMarker returns nil if nothing is unfinished. An error says nothing about the data directory:
// an agent that is out of file descriptors or memory can neither read a marker nor see that there
// is none. A malformed marker counts as unfinished work.
func (d *Dir) ReadMarker() (*Marker, error) {
	raw, err := os.ReadFile(d.MarkerPath())
	if errors.Is(err, fs.ErrNotExist) {
		if raw, err = d.readAttribute(); raw == nil && err == nil {
			return nil, nil
		}
	}
	if err != nil {
		return nil, fmt.Errorf("read the marker of unfinished work: %w", err)
	}
	m := &Marker{Work: postgres.TaskClone} // whatever the work was, the directory must be recreated
	if json.Unmarshal(raw, m) != nil {
		return &Marker{Work: postgres.TaskClone}, nil
	}
	return m, nil
}

// WriteMarker returns when the marker is on disk.
func (d *Dir) WriteMarker(m Marker) error {
	if m.Of == nil {
		now := d.currentIdentity()
		m.Of = &now
	}
	raw, err := json.Marshal(m)
	if err != nil {
		return err
	}
	d.copyMarker(m)
	if err := disk.Write(d.MarkerPath(), append(raw, '\n'), 0o600); err != nil {
		return fmt.Errorf("write the marker of unfinished work: %w (hint: the agent must be able to write to %s)",
			err, d.StateDir)
	}
	return nil
}

// RemoveMarker records that nothing is unfinished.
func (d *Dir) RemoveMarker() error {
	if err := d.removeAttribute(); err != nil {
		return fmt.Errorf("remove the marker of unfinished work: %w", err)
	}
	err := os.Remove(d.MarkerPath())
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("remove the marker of unfinished work: %w", err)
	}
	return disk.SyncFolder(d.StateDir)
}
