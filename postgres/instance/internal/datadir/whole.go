package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
)

// A volume that is not mounted looks like an empty folder, and PostgreSQL starts on it. Recovery
// creates the files of a tablespace anew, with only the pages that the WAL touches. A vacuum then
// truncates those tables on the standbys too. A standby without its pg_wal reads the archive, and
// lacks the commits that it has confirmed since.

// CheckWhole refuses a data directory that lacks a tablespace or its WAL, or has the SplitMark. No
// server may run on it: one that drops a tablespace removes the folder before the link.
func (d *Dir) CheckWhole(c *postgres.Control, needsWAL bool) error {
	err := d.checkTablespacesKept()
	if err == nil {
		err = d.checkTablespaces(c)
	}
	if err == nil && needsWAL {
		err = d.checkWAL()
	}
	if err != nil {
		return fmt.Errorf("the data directory is incomplete: %w", err)
	}
	return nil
}

func (d *Dir) checkTablespaces(c *postgres.Control) error {
	links := filepath.Join(d.Path, "pg_tblspc")
	if disk.SurelyExists(filepath.Join(d.Path, "tablespace_map")) && d.IsRestored() {
		return nil // PostgreSQL makes the links anew from that file
	}
	entries, err := os.ReadDir(links)
	if err != nil && !errors.Is(err, fs.ErrNotExist) { // PostgreSQL reports that itself
		return fmt.Errorf("list the tablespaces: %w", err)
	}
	for _, e := range entries {
		oid, err := strconv.ParseUint(e.Name(), 10, 32)
		if err != nil {
			continue
		}
		if err := d.checkTablespace(c, filepath.Join(links, e.Name()), uint32(oid)); err != nil {
			return err
		}
	}
	return nil
}

func (d *Dir) checkTablespace(c *postgres.Control, link string, oid uint32) error {
	folder := d.versionFolder(c, link)
	_, err := os.Stat(folder)
	hint := "If it is lost, reinitialize this member. Only if it held no tables: mkdir -m 0700 " + folder
	if errors.Is(err, fs.ErrNotExist) && d.isNewTablespace(c, link, oid) {
		_, err = os.Stat(link) // the replay creates only the folder in the location
		hint = "If it is, create the directory, and recovery restores its tables: mkdir -p -m 0700 " + linkTarget(link)
	}
	if err != nil {
		return fmt.Errorf("the tablespace in %s is missing: %w (hint: is its volume mounted? %s)",
			linkTarget(link), err, hint)
	}
	return nil
}

// versionFolder is where a tablespace keeps the databases of this PostgreSQL version.
func (d *Dir) versionFolder(c *postgres.Control, link string) string {
	return filepath.Join(link, d.TablespacePrefix()+strconv.FormatUint(uint64(c.CatalogVersion), 10))
}

func (d *Dir) checkWAL() error {
	if d.IsRestored() {
		return nil // its WAL may all be in the archive
	}
	folder := filepath.Join(d.Path, "pg_wal")
	entries, err := os.ReadDir(folder)
	if err == nil && !slices.ContainsFunc(entries, isSegment) {
		err = errors.New("there is no WAL segment")
	}
	if err != nil {
		return fmt.Errorf("the WAL in %s is missing: %w "+
			"(hint: is its volume mounted? If pg_wal is lost, reinitialize this member)", linkTarget(folder), err)
	}
	return nil
}

func isSegment(e fs.DirEntry) bool {
	_, _, err := postgres.ParseWALFileName(e.Name(), smallestSegment)
	return err == nil
}

// linkTarget is where a link points, or the path itself if it is no link.
func linkTarget(path string) string {
	if to, err := os.Readlink(path); err == nil {
		return to
	}
	return path
}

// IsRestored reports whether the data are a backup that no server has started on. The result of
// pg_rewind has a label too, and so has a primary that crashed during an exclusive backup.
func (d *Dir) IsRestored() bool {
	l, _ := d.readBackupLabel() // PostgreSQL does not start with an unreadable one
	return d.RestoredByHand() || l != nil && l.method != "pg_rewind" && l.method != "pg_start_backup"
}
