package pgupgrade

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
	"github.com/tanist-ha/tanist/postgres/instance/internal/layout"
)

// checkLayout fails unless the data directory and its parts can be linked and renamed.
func (j *job) checkLayout() error {
	if err := cmp.Or(layout.Check(j.Data), j.checkTablespaces()); err != nil {
		return err
	}
	parts, err := layout.Parts(j.own)
	for _, part := range append(parts, ".") {
		err = cmp.Or(err, walk(j.own, part, func(name string, e fs.DirEntry, err error) error {
			top, _, _ := strings.Cut(name, "/")
			path, isLink := filepath.Join(j.own, name), e != nil && e.Type()&fs.ModeSymlink != 0
			switch {
			case top == "lost+found":
				return fs.SkipDir
			case errors.Is(err, fs.ErrNotExist): // the server is running
				return nil
			case err != nil || name == part:
				return err
			case e.IsDir() && disk.IsMountPoint(path):
				return fmt.Errorf("%s is a mount point", path)
			case isLink && (top == "base" || top == "global" || part != "."):
				return fmt.Errorf("%s is a link to another location", path)
			}
			return nil
		}))
	}
	return err
}

// checkTablespaces fails unless pg_upgrade can create the new version's part in each location.
func (j *job) checkTablespaces() error {
	entries, _ := os.ReadDir(j.Data.Under(layout.Tablespaces)) // layout.Check reports that
	for _, e := range entries {
		path := j.Data.Under(layout.Tablespaces + "/" + e.Name())
		location, _ := os.Readlink(path) // an in-place tablespace is no link
		if !filepath.IsAbs(location) {
			return fmt.Errorf("the tablespace %s is not a link to an absolute path", path)
		}
		if err := (layout.Location{Path: location}).CheckFree(j.Major); err != nil && j.Major != j.from {
			return err
		}
	}
	return nil
}

// walk visits a directory of a data directory, even if that is a link, and passes on names that are
// relative to the data directory.
func walk(dataDir, folder string, visit fs.WalkDirFunc) error {
	return filepath.WalkDir(filepath.Join(dataDir, folder)+"/", func(path string, e fs.DirEntry, err error) error {
		name, errName := filepath.Rel(dataDir, path)
		return visit(name, e, cmp.Or(err, errName))
	})
}

// claimTablespaces records the parts that the new directory is about to get, for Revert.
func (w workspace) claimTablespaces(major int) error {
	all, err := layout.Locations(w.own)
	for _, l := range all {
		if err == nil && !l.IsWAL() {
			err = w.draft().ClaimVersion(l, major)
		}
	}
	return err
}

// placeWAL moves the new directory's pg_wal to the volume of the member's.
func (w workspace) placeWAL() error {
	all, err := layout.Locations(w.own)
	if i := slices.IndexFunc(all, layout.Location.IsWAL); i >= 0 {
		return w.draft().MoveWAL(all[i])
	}
	return err
}

// volumes has a directory on each file system that the new version writes to.
func (w workspace) volumes() []string {
	folders := []string{filepath.Dir(w.own)}
	all, _ := layout.Locations(w.own) // checkLayout reports that
	for _, l := range all {
		if !slices.ContainsFunc(folders, func(folder string) bool { return disk.SameDevice(folder, l.Path) }) {
			folders = append(folders, l.Path)
		}
	}
	return folders
}

// checkSpace compares the free space with what the new catalog needs: itself, the WAL of its
// restore and a dump. The status of transactions is copied too.
func (c *check) checkSpace() {
	const reserve, filesPerDatabase = 100 << 20, 400
	needed := reserve + 4*int64(c.control.WALSegmentSize)
	files := int64(5 * filesPerDatabase)
	for _, folder := range []string{"pg_xact", "pg_multixact/offsets", "pg_multixact/members"} {
		needed += 2 * disk.Size(c.Data.Under(folder)) // PostgreSQL 19 doubles the offsets
	}
	for _, db := range c.databases {
		needed += 3 * db.CatalogBytes
		files += filesPerDatabase + int64(db.Relations)
	}
	c.space = needed - reserve // initdb takes a part of that
	// A database in a tablespace has its catalog there.
	for _, folder := range c.volumes() {
		if free := disk.Free(folder); free != nil && *free < needed {
			c.refuse("free some space", "%s has %d MB free, and the new catalog needs %d MB",
				folder, *free>>20, needed>>20)
		}
		var s unix.Statfs_t
		if unix.Statfs(folder, &s) == nil && s.Files > 0 && s.Ffree < uint64(files) && folder != c.Data.LinkedWAL() {
			c.refuse("delete some files", "%s has %d free inodes, and the new catalog needs %d", folder, s.Ffree, files)
		}
	}
}
