package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"

	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
)

// PutAside renames the data directory to NAME.failed; an older one of that name is deleted. Folders
// elsewhere would stay full, and no new cluster could be made with them.
func (d *Dir) PutAside() error {
	if linked := d.linkedFolders(); len(linked) > 0 {
		return fmt.Errorf("a part of it is in another location: %s", linked[0].path)
	}
	to := d.Path + ".failed"
	if _, err := os.Readlink(d.Path); err == nil { // without the link, the next attempt would be on another volume
		if target := d.Real(); moveTarget(target, to) { // else the link is moved: nothing is deleted for its sake
			return errors.Join(os.Mkdir(target, 0o700), disk.SyncFolder(filepath.Dir(target)))
		}
	}
	if err := os.RemoveAll(to); err != nil {
		return err
	}
	err := os.Rename(d.Path, to)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	return disk.SyncFolder(filepath.Dir(d.Path))
}

// moveTarget renames the folder behind a linked data directory to TARGET.failed, and points link at
// it. The link helps an operator find the folder, and shows the next call that it may replace it.
func moveTarget(target, link string) bool {
	aside := target + ".failed"
	if to, _ := os.Readlink(link); to == aside && os.RemoveAll(aside) != nil {
		return false
	}
	if os.Rename(target, aside) != nil {
		return false
	}
	_ = os.Symlink(aside, link) // it may be there already
	return true
}

// Empty deletes what is in the data directory, and in folders elsewhere that it links to as pg_wal
// and tablespaces. The directory itself stays: it may be a mount point. The links are deleted last,
// so that a retry after an interruption finds them. It deletes only what the marker covers.
func (d *Dir) Empty() error {
	if err := d.CheckMarkerMatches(); err != nil {
		return fmt.Errorf("the data directory is not emptied: %w", err)
	}
	for _, target := range d.linkedFolders() {
		if other := d.UsedByAnother(target.path); other != "" {
			d.Log.Warn("the data directory links to a directory of another server; only the link is removed",
				"folder", target.path, "owner", other)
			continue
		}
		left, err := removeContents(target.path, target.isPostgresEntry)
		if len(left) > 0 {
			d.Log.Warn("keeping unrelated files in a directory that the data directory links to",
				"folder", target.path, "stays", left)
		}
		if err == nil {
			err = disk.SyncFolder(target.path)
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	_, err := removeContents(d.Path, func(string) bool { return true })
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	return disk.SyncFolder(d.Path)
}

// Survivors lists the entries of a folder that would still be there after Empty.
func (d *Dir) Survivors(folder string) (names []string, err error) {
	entries, err := os.ReadDir(folder)
	if errors.Is(err, fs.ErrNotExist) || within(d.Real(), resolve(folder)) {
		return nil, nil
	}
	linked := d.linkedFolders()
	for _, e := range entries {
		emptied := func(l linkedFolder) bool {
			return resolve(l.path) == resolve(folder) && l.isPostgresEntry(e.Name())
		}
		if !slices.ContainsFunc(linked, emptied) {
			names = append(names, e.Name())
		}
	}
	return names, err
}

// Vacate empties the data directory for a command that fills it. The folder itself is removed too,
// if possible: tools that copy it would otherwise copy into it.
func (d *Dir) Vacate() error {
	if err := d.Empty(); err != nil {
		return err
	}
	if hidden, _ := os.ReadDir(d.Path); len(hidden) > 0 {
		return nil
	}
	_ = syscall.Rmdir(d.Path) // a mount point and a link stay, as does a folder that only its owner may remove
	return nil
}

// linkedFolder is a folder outside of the data directory that belongs to it.
type linkedFolder struct {
	path            string
	isPostgresEntry func(name string) bool // reports whether PostgreSQL has made an entry: others are not deleted
}

// walEntryPattern matches what PostgreSQL or the agent creates in pg_wal: segments and related
// files, histories and temporary files. It also matches the folders of WAL-G and WAL-E.
var walEntryPattern = regexp.MustCompile(`^([0-9A-F]{24}(\.partial|\.[0-9A-F]{8}\.backup)?|` +
	`[0-9A-F]{8}\.history(\.tmp\d*)?|` +
	`xlogtemp.*|RECOVERYXLOG|RECOVERYHISTORY|archive_status|summaries|\.wal-[ge]|walg_data)$`)

// IsWALEntry reports whether walEntryPattern matches a name.
func IsWALEntry(name string) bool { return walEntryPattern.MatchString(name) }

// linkedFolders finds a pg_wal that is a link, and tablespaces; in those, only our major's folder
// is ours (PostgreSQL documentation, "Database File Layout").
func (d *Dir) linkedFolders() []linkedFolder {
	var found []linkedFolder
	if to, err := os.Readlink(filepath.Join(d.Path, "pg_wal")); err == nil {
		found = append(found, linkedFolder{d.Under(to), walEntryPattern.MatchString})
	}
	links := disk.Glob(d.Under("pg_tblspc"), "*")
	spaces := func(name string) bool { return strings.HasPrefix(name, d.TablespacePrefix()) }
	for _, l := range links {
		if to, err := os.Readlink(l); err == nil {
			found = append(found, linkedFolder{d.Under(to), spaces})
		}
	}
	return found
}

// Under is path as the server sees it, which works in its data directory.
func (d *Dir) Under(path string) string {
	return disk.Under(d.Path, path)
}

// removeContents deletes what is ours in a folder, and returns what stays.
func removeContents(dir string, ours func(name string) bool) (left []string, err error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	var errs []error
	for _, e := range entries {
		switch {
		case slices.Contains(fileSystemEntries, e.Name()):
		case ours(e.Name()):
			errs = append(errs, os.RemoveAll(filepath.Join(dir, e.Name())))
		default:
			left = append(left, e.Name())
		}
	}
	return left, errors.Join(errs...)
}
