package pgupgrade

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
	"github.com/tanist-ha/tanist/postgres/instance/internal/layout"
)

// stateFile matches the names of files that describe the old data, or a server that ran on them.
var stateFile = regexp.MustCompile(`^(PG_VERSION|backup_label|backup_manifest|tablespace_map|postmaster\.|` +
	`current_logfiles|standby\.signal|recovery\.signal|tanist\.|\.s\.PGSQL\.|(promote|core|lost\+found)$|core\.\d|` +
	`pg_upgrade_output\.d|external\.pid)`)

// ownFolders lists the subdirectories of a new data directory, all of which are PostgreSQL's.
func ownFolders(dataDir string) (names []string, err error) {
	entries, err := os.ReadDir(dataDir)
	for _, e := range entries {
		if e.IsDir() {
			names = append(names, e.Name())
		}
	}
	return names, err
}

// carry gives the new data directory to whatever the user and the agent have put into the old one:
// configuration files, ALTER SYSTEM, certificates, logs. transfer does that for one regular file.
func (w workspace) carry(to string, transfer func(from, to string) error) error {
	folders, err := ownFolders(to)
	for _, name := range []string{"postgresql.conf", "postgresql.auto.conf", "pg_hba.conf", "pg_ident.conf"} {
		if errRemove := os.Remove(filepath.Join(to, name)); !errors.Is(errRemove, fs.ErrNotExist) { // initdb's
			err = cmp.Or(err, errRemove)
		}
	}
	entries, errRead := os.ReadDir(w.own)
	err = cmp.Or(err, errRead)
	for _, e := range entries {
		if name := e.Name(); err == nil && !slices.Contains(folders, name) && !stateFile.MatchString(name) {
			err = carryTree(filepath.Join(w.own, name), filepath.Join(to, name), transfer)
		}
	}
	if err != nil {
		return fmt.Errorf("carry the configuration files over to %s: %w", to, err)
	}
	return nil
}

func carryTree(from, to string, transfer func(from, to string) error) error {
	return filepath.WalkDir(from, func(path string, e fs.DirEntry, err error) error {
		target := to + strings.TrimPrefix(path, from)
		switch {
		case err != nil:
		case e.IsDir():
			err = os.Mkdir(target, 0o750) // the data directory's own mode decides about the group
		case e.Type().IsRegular():
			err = transfer(path, target)
		case e.Type()&fs.ModeSymlink != 0:
			var link string
			if link, err = os.Readlink(path); err == nil {
				err = os.Symlink(link, target)
			}
		}
		if errors.Is(err, fs.ErrNotExist) { // a log file was rotated
			return nil
		}
		return err
	})
}

// linkFile needs no space. It copies a file of another user, which Linux does not let the agent
// link.
func linkFile(from, to string) error {
	if err := os.Link(from, to); !errors.Is(err, fs.ErrPermission) {
		return err
	}
	return disk.CopyNew(from, to)
}

// copySetting is for a check's server, which must not write to files of the running one. It leaves
// out logs, and other files that are too large to be settings, but tries whether linkFile could
// read them.
func copySetting(from, to string) error {
	const largest = 1 << 20
	f, err := os.Open(from)
	if err != nil {
		return err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil || info.Size() > largest || slices.Contains([]string{".log", ".csv", ".gz"}, filepath.Ext(from)) {
		return err
	}
	return createFile(to, f, 0o600)
}

// createFile writes a new file without flushing it.
func createFile(path string, content io.Reader, mode fs.FileMode) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, mode)
	if err != nil {
		return err
	}
	_, err = io.Copy(f, content)
	return errors.Join(err, f.Close())
}

// flushNew makes a new data directory durable. The linked files are durable since the shutdown
// checkpoint, so the time does not depend on them. syncfs would also wait for other programs'
// writes.
func flushNew(dataDir string) error {
	var paths []string
	parts, err := layout.Parts(dataDir)
	for _, part := range append(parts, ".") {
		paths = append(paths, filepath.Join(dataDir, part)+"/..") // not cleaned: the parent behind a link
		err = cmp.Or(err, walk(dataDir, part, func(name string, e fs.DirEntry, err error) error {
			path := filepath.Join(dataDir, name)
			var st unix.Stat_t
			if err == nil && e.Type().IsRegular() {
				err = unix.Lstat(path, &st)
			}
			if err == nil && (e.IsDir() || st.Nlink == 1) {
				paths = append(paths, path)
			}
			return err
		}))
	}
	if err = cmp.Or(err, flushAll(paths)); err != nil {
		return fmt.Errorf("flush %s to disk: %w", dataDir, err)
	}
	return nil
}

// flushAll flushes many files at once, so that they share the commits of the file system's journal.
func flushAll(paths []string) error {
	const workers = 64
	var parts []func() error
	for part := range slices.Chunk(paths, len(paths)/workers+1) {
		parts = append(parts, func() error {
			for _, path := range part {
				if err := disk.SyncFolder(path); err != nil { // it takes files too
					return err
				}
			}
			return nil
		})
	}
	return disk.Together(parts...)
}
