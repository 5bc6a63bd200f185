package healthcheck

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
	"github.com/tanist-ha/tanist/postgres/instance/internal/layout"
)

// A tablespace gets no test file: where unnamed files are not supported, that would make DROP
// TABLESPACE fail. The probe sets the access time of the server's directory there, and flushes it.
// That reaches the storage too, and leaves nothing for a backup, a clone or a rewind to find.

// storageErrors prove that a volume fails. No other error does: a tablespace may be dropped, moved
// or cloned during the probe, and its file system may not support the probe. A full one does not
// stop the server, and would be full on the next leader too.
var storageErrors = []error{unix.EIO, unix.EUCLEAN, unix.ESTALE, unix.ENOTCONN, unix.ETIMEDOUT, unix.EHOSTDOWN}

// probeTablespaces tests one tablespace on each device that is not among those tested.
func (c *Checkup) probeTablespaces(tested []uint64) (found []postgres.Ailment) {
	c.beginWriteTo("the data directory")
	locations, _ := layout.Locations(c.Data.Path) // an error is one of the disk that was just tested
	if c.wasWritable == nil {
		c.wasWritable, c.wasFull = map[string]bool{}, map[string]bool{}
	}
	for _, l := range slices.DeleteFunc(locations, layout.Location.IsWAL) {
		c.beginWriteTo(l.String())
		switch device, err := c.touchTablespace(l, tested); {
		case err == nil, errors.Is(err, unix.ENOSPC), errors.Is(err, unix.EDQUOT):
			if !slices.Contains(tested, device) && (err != nil || c.isNearlyFull(l)) {
				found = append(found, healthProblem(postgres.TablespaceFull, "the disk of %s is full", l)...)
			}
			tested, c.wasWritable[l.Path] = append(tested, device), true
		case errors.Is(err, unix.EROFS) && c.wasWritable[l.Path]: // else it may be so on purpose
			found = append(found, healthProblem(postgres.DiskReadOnly, "the file system of %s is read-only", l)...)
		case slices.ContainsFunc(storageErrors, func(e error) bool { return errors.Is(err, e) }):
			found = append(found, healthProblem(postgres.DiskFails, "a write to the disk of %s failed: %v", l, err)...)
		}
	}
	return found
}

// touchTablespace writes to a tablespace, unless its device is among those tested.
func (c *Checkup) touchTablespace(l layout.Location, tested []uint64) (uint64, error) {
	var s unix.Stat_t
	if err := unix.Stat(l.Path, &s); err != nil {
		return 0, err
	}
	return s.Dev, c.writes.run(l.Path, func() error {
		dir, device, err := c.versionDirectory(l) // this can wait too, to update the access time
		if err != nil || slices.Contains(tested, device) {
			return err
		}
		return touch(dir)
	}, completedWrites(s.Dev))
}

func (c *Checkup) isNearlyFull(l layout.Location) bool {
	least := int64(minFree)
	if c.wasFull[l.Path] {
		least *= 2 // hysteresis, as for the data directory
	}
	if free := disk.Free(l.Path); free != nil {
		c.wasFull[l.Path] = *free < least
	}
	return c.wasFull[l.Path]
}

// versionDirectory finds the server's own directory in a location. The location itself may belong
// to another user.
func (c *Checkup) versionDirectory(l layout.Location) (dir string, device uint64, err error) {
	entries, err := os.ReadDir(l.Path)
	if err != nil {
		return "", 0, err
	}
	for _, e := range slices.Backward(entries) { // a beta of our major may have left an older one
		if strings.HasPrefix(e.Name(), c.Data.TablespacePrefix()) {
			var s unix.Stat_t
			dir = filepath.Join(l.Path, e.Name())
			err = unix.Stat(dir, &s)
			return dir, s.Dev, err
		}
	}
	return "", 0, os.ErrNotExist
}

// touch writes the access time of a directory to its disk.
func touch(dir string) error {
	if err := os.Chtimes(dir, time.Now(), time.Time{}); err != nil {
		return err
	}
	return disk.SyncFolder(dir)
}
