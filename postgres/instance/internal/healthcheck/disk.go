package healthcheck

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
)

// minFree is the free space below which any disk counts as full.
const minFree = 16 << 20

// probeDisks writes a page to the disk of the data directory, and to that of pg_wal where that is
// another one. It then tests the tablespaces on other disks.
func (c *Checkup) probeDisks(isRunning bool) []postgres.Ailment {
	const dataName, walName = "the data directory", "pg_wal"
	wal := filepath.Join(c.Data.Path, "pg_wal")
	var own, other unix.Stat_t
	switch err := errors.Join(unix.Stat(c.Data.Path, &own), unix.Lstat(wal, &other)); {
	case errors.Is(err, unix.EIO), errors.Is(err, unix.ESTALE): // as on an XFS that has shut down
		return healthProblem(postgres.DiskFails, "the disk of the data directory returns I/O errors")
	case err != nil:
		return nil // there is no server's data
	}
	c.beginWriteTo(walName)
	if isRunning && other.Mode&unix.S_IFMT == unix.S_IFLNK { // it may lead to an empty mount point
		if err := unix.Stat(filepath.Join(wal, "archive_status"), &other); err != nil {
			// VolumeMissing would have the server killed, which may still be sending its last WAL.
			return healthProblem(postgres.DiskFails, "pg_wal cannot be reached: %v (hint: is its volume mounted?)", err)
		}
	}
	if unix.Stat(wal, &other) != nil {
		return nil // the observation of a stopped server reports the missing volume
	}
	found := c.probeDisk(dataName, c.Data.Path, func(dir string) error {
		if own.Dev == other.Dev { // commits wait as long as the probe does, so being busy is no excuse
			return writeTestPage(dir)
		}
		return c.writes.run(dir, func() error { return writeTestPage(dir) }, completedWrites(own.Dev))
	})
	if own.Dev != other.Dev {
		found = slices.Compact(append(found, c.probeDisk(walName, wal, writeTestPage)...)) // both may lack a descriptor
	}
	c.isDiskFull = len(found) > 0 && found[0].Kind == postgres.DiskFull
	return withNewKinds(found, c.probeTablespaces([]uint64{own.Dev, other.Dev}))
}

// beginWriteTo names the disk that is reported if the probe hangs from now on.
func (c *Checkup) beginWriteTo(what string) {
	c.disk.beginStep("a write to the disk of " + what + " hangs")
}

func (c *Checkup) probeDisk(what, dir string, write func(dir string) error) []postgres.Ailment {
	c.beginWriteTo(what)
	least := c.neededSpace(dir)
	if c.isDiskFull {
		least *= 2 // hysteresis: the result must not flip with each file
	}
	free, err := disk.Free(dir), write(dir)
	isUntested := disk.IsOutOfFiles(err)
	isNearlyFull := (err == nil || isUntested) && free != nil && *free < least
	switch {
	case errors.Is(err, unix.EROFS):
		return healthProblem(postgres.DiskReadOnly, "the file system of %s is read-only", what)
	case errors.Is(err, unix.ENOSPC), errors.Is(err, unix.EDQUOT), isNearlyFull:
		return healthProblem(postgres.DiskFull,
			"no space left on device: the disk of %s has no room for another WAL file", what)
	case isUntested:
		return healthProblem(postgres.OutOfFiles, "the agent has no file descriptor left: %v", err)
	case err != nil:
		return healthProblem(postgres.DiskFails, "a write to the disk of %s failed: %v", what, err)
	}
	return nil
}

// neededSpace is the size of a WAL file if dir is on the disk of pg_wal, and at least minFree. A
// server without space for the next file exits.
func (c *Checkup) neededSpace(dir string) int64 {
	var own, wal unix.Stat_t
	if unix.Stat(dir, &own) != nil || unix.Stat(filepath.Join(c.Data.Path, "pg_wal"), &wal) != nil ||
		own.Dev != wal.Dev {
		return minFree
	}
	c.walSegmentSize = cmp.Or(c.Data.WALSegmentSize(), c.walSegmentSize) // a read may meet a write
	return max(minFree, c.walSegmentSize)
}

func healthProblem(kind postgres.AilmentKind, format string, args ...any) []postgres.Ailment {
	return []postgres.Ailment{{Kind: kind, Cause: fmt.Sprintf(format, args...)}}
}

// withNewKinds adds the first problem of each kind that found lacks. A metric has one sample for
// each kind.
func withNewKinds(found, more []postgres.Ailment) []postgres.Ailment {
	for _, a := range more {
		if !slices.ContainsFunc(found, func(f postgres.Ailment) bool { return f.Kind == a.Kind }) {
			found = append(found, a)
		}
	}
	return found
}

// probeFileName is used where unnamed files are not supported. pg_basebackup and pg_rewind skip
// files with this prefix.
const probeFileName = "pgsql_tmp.tanist"

// writeTestPage puts a page on the disk, in a file that leaves no trace.
func writeTestPage(dir string) error {
	fd, err := unix.Open(dir, unix.O_TMPFILE|unix.O_WRONLY|unix.O_CLOEXEC, 0o600)
	if errors.Is(err, unix.EOPNOTSUPP) || errors.Is(err, unix.EISDIR) || errors.Is(err, unix.EINVAL) { // NFS, for one
		name := filepath.Join(dir, probeFileName)
		fd, err = unix.Open(name, unix.O_CREAT|unix.O_WRONLY|unix.O_CLOEXEC, 0o600)
		defer os.Remove(name)
	}
	if err != nil {
		return fmt.Errorf("create a file: %w", err)
	}
	f := os.NewFile(uintptr(fd), probeFileName)
	defer f.Close()
	if _, err := f.Write(make([]byte, 8192)); err != nil {
		return err
	}
	return unix.Fdatasync(fd)
}
