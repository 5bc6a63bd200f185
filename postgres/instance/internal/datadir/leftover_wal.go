package datadir

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
)

// A data directory that was emptied by hand leaves its WAL directory full, and pg_basebackup
// refuses that. The files are never deleted: a volume that is not mounted looks empty too, and its
// cluster needs them.

// WALDirOption is the directory that the options of pg_basebackup name for the WAL, if any.
func WALDirOption(options []string) (folder string) {
	for _, option := range options {
		if value, ok := strings.CutPrefix(option, "--waldir="); ok {
			folder = value
		}
	}
	return folder
}

// MoveWALAside empties a WAL directory for a clone of the cluster systemID. It refuses one that a
// server uses, or that holds anything but WAL of that cluster.
func (d *Dir) MoveWALAside(folder, systemID string) error {
	entries, err := os.ReadDir(folder)
	if errors.Is(err, fs.ErrNotExist) || err == nil && len(entries) == 0 {
		return nil
	}
	if err == nil {
		err = d.checkLeftWAL(folder, entries, systemID)
	}
	if err != nil {
		return unusableWALDir(folder, err)
	}
	aside, err := d.makeAside(folder)
	if err == nil {
		d.Log.Warn("the data directory is empty, but its WAL directory is not: moving the files aside (hint: if the "+
			"data volume is merely not mounted, the cluster on it needs these files; otherwise delete them)",
			"folder", folder, "to", aside)
		err = moveEntries(folder, aside, entries)
	}
	if err != nil {
		return fmt.Errorf("move the old WAL out of %s: %w (hint: move its files elsewhere)", folder, err)
	}
	return nil
}

// CheckWALDir says why MoveWALAside would refuse folder after Empty.
func (d *Dir) CheckWALDir(folder, systemID string) error {
	left, err := d.Survivors(folder)
	if err == nil && len(left) > 0 {
		var entries []fs.DirEntry
		if entries, err = os.ReadDir(folder); err == nil {
			isEmptied := func(e fs.DirEntry) bool { return !slices.Contains(left, e.Name()) }
			err = d.checkLeftWAL(folder, slices.DeleteFunc(entries, isEmptied), systemID)
		}
	}
	if err != nil {
		return unusableWALDir(folder, err)
	}
	return nil
}

func unusableWALDir(folder string, why error) error {
	return fmt.Errorf("the WAL directory %s cannot be used, and is left unchanged: %w "+
		"(hint: remove what is not this member's, or name another waldir in postgresql.basebackup)", folder, why)
}

func (d *Dir) checkLeftWAL(folder string, entries []fs.DirEntry, systemID string) error {
	if user := d.UsedByAnother(folder); user != "" {
		return errors.New("it is in use by " + user)
	}
	for _, e := range entries {
		if !walEntryPattern.MatchString(e.Name()) {
			return fmt.Errorf("%s in it is not a WAL file", e.Name())
		}
		if len(e.Name()) != segmentNameLength {
			continue
		}
		id, err := segmentSystemID(filepath.Join(folder, e.Name()))
		if err != nil {
			return err
		}
		if id != "" && id != systemID {
			return fmt.Errorf("%s in it has the system identifier %s, and ours is %q", e.Name(), id, systemID)
		}
	}
	return nil
}

const segmentNameLength = 24

// segmentSystemID reads the long page header (PostgreSQL source, xlog_internal.h); "" if there is
// none yet.
func segmentSystemID(path string) (string, error) {
	f, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer f.Close()
	var raw [8]byte
	if _, err := f.ReadAt(raw[:], 24); err != nil && err != io.EOF {
		return "", err
	}
	if id := binary.NativeEndian.Uint64(raw[:]); id != 0 {
		return strconv.FormatUint(id, 10), nil
	}
	return "", nil
}

// makeAside creates a new folder next to the WAL directory, or else among the agent's files.
func (d *Dir) makeAside(folder string) (string, error) {
	real := resolve(folder)
	suffix := ".left-" + time.Now().UTC().Format("20060102T150405.000")
	places := []string{real + suffix, d.Beside(".wal" + suffix)}
	// The parent of a mount point may be small, or a container's own layer.
	if !disk.SameDevice(real, filepath.Dir(real)) || within(d.Real(), places[0]) {
		places = places[1:]
	}
	var refusals error
	for _, place := range places {
		err := d.checkAsideSpace(real, filepath.Dir(place))
		if err == nil {
			err = os.Mkdir(place, 0o700)
		}
		if err == nil {
			return place, disk.SyncFolder(filepath.Dir(place))
		}
		refusals = errors.Join(refusals, err)
	}
	return "", refusals
}

// checkAsideSpace refuses a place in which the files of folder would not last, or take half of the
// free space.
func (d *Dir) checkAsideSpace(folder, place string) error {
	if disk.SameDevice(folder, place) {
		return nil
	}
	if !d.IsStateDurable() {
		return fmt.Errorf("files in %s may not be persistent", place)
	}
	need := disk.Size(folder)
	if free := disk.Free(place); free != nil && *free < 2*need {
		return fmt.Errorf("%d MB would take more than half of the free space in %s", need>>20, place)
	}
	return nil
}

func moveEntries(from, to string, entries []fs.DirEntry) error {
	for _, e := range entries {
		if err := disk.Move(filepath.Join(from, e.Name()), filepath.Join(to, e.Name())); err != nil {
			return err
		}
	}
	return errors.Join(disk.SyncFolder(to), disk.SyncFolder(from))
}
