package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
)

// Condition inspects the data directory. problem explains why it cannot be used.
func (d *Dir) Condition() (c postgres.DataDir, problem string) {
	c, _, problem = d.Inspect()
	return c, problem
}

// Inspect is like Condition, and also reports which task left the directory unfinished.
func (d *Dir) Inspect() (c postgres.DataDir, unfinished postgres.TaskKind, problem string) {
	names, err := contents(d.Path)
	switch {
	case errors.Is(err, syscall.ENOTDIR):
		return postgres.DataDirForeign, "", fmt.Sprintf("%s is not a directory", d.Path)
	case disk.IsOutOfFiles(err):
		return postgres.DataDirUnreadable, "", fmt.Sprintf("the agent has no file descriptor left: %v", err)
	case err != nil:
		return postgres.DataDirUnreadable, "", fmt.Sprintf("the data directory cannot be read: %v "+
			"(hint: it must belong to the user that runs the agent)", err)
	case len(names) == 0:
		return postgres.DataDirEmpty, "", ""
	}
	if problem := d.foreignOwner(); problem != "" {
		return postgres.DataDirForeign, "", problem
	}
	m, err := d.ReadMarker()
	switch {
	case err != nil:
		return postgres.DataDirUnreadable, "", err.Error()
	case areAllHidden(names) && (m == nil || m.Whole || !d.filling.Load() && !d.markerMatches(m)):
		return postgres.DataDirForeign, "", d.hiddenContentsMessage(names)
	case m != nil && !m.Whole && !d.filling.Load() && !d.markerMatches(m):
		return postgres.DataDirForeign, "", d.mismatchMessage(m)
	case m != nil && !m.Whole:
		return postgres.DataDirUnfinished, m.Work, fmt.Sprintf("%s of the data directory was interrupted", m.Work)
	}
	c, problem = d.checkCluster()
	return c, "", problem
}

// checkCluster checks whether the directory holds a cluster for which there are programs.
func (d *Dir) checkCluster() (c postgres.DataDir, problem string) {
	raw, err := os.ReadFile(filepath.Join(d.Path, "PG_VERSION"))
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return postgres.DataDirForeign, fmt.Sprintf("%s is not empty and holds no PostgreSQL cluster "+
			"(hint: is postgresql.data_dir right? Nothing was changed in it)", d.Path)
	case err != nil:
		return postgres.DataDirUnreadable, fmt.Sprintf("the data directory cannot be read: %v", err)
	}
	if v := strings.TrimSpace(string(raw)); v != strconv.Itoa(d.Major()) {
		if err := d.FollowData(); err != nil || v != strconv.Itoa(d.Major()) {
			return postgres.DataDirForeign, fmt.Sprintf(
				"%s holds a cluster of PostgreSQL %s, but the binaries in use are version %d (hint: install "+
					"version %[2]s, or check postgresql.bin_dir)", d.Path, v, d.Major())
		}
	}
	switch _, err := os.Lstat(d.ControlPath()); {
	case errors.Is(err, fs.ErrNotExist) && disk.SurelyExists(d.ControlPath()+".old"):
		return postgres.DataDirForeign, fmt.Sprintf("pg_upgrade --link has disabled %s (hint: "+
			"docs/reference/major-upgrade-by-hand.md has the next steps, and how to roll back)", d.Path)
	case errors.Is(err, fs.ErrNotExist):
		return postgres.DataDirForeign, fmt.Sprintf("%s has no global/pg_control: it is not a complete cluster "+
			"(hint: an interrupted copy? Empty the directory, and those of its tablespaces, to have it cloned)", d.Path)
	case err != nil:
		return postgres.DataDirUnreadable, fmt.Sprintf("the data directory cannot be read: %v", err)
	}
	return postgres.DataDirReady, ""
}

// foreignOwner returns a message if another user owns the data directory: PostgreSQL would refuse
// to start.
func (d *Dir) foreignOwner() string {
	info, err := os.Stat(d.Path)
	if err != nil {
		return ""
	}
	if st, ok := info.Sys().(*syscall.Stat_t); ok && int(st.Uid) != os.Geteuid() {
		return fmt.Sprintf("%s belongs to user %d, but the agent runs as user %d (hint: chown -R %[3]d %[1]s)",
			d.Path, st.Uid, os.Geteuid())
	}
	return ""
}

// FileMode is the mode for files that belong to the cluster: readable by the group if the data
// directory is (initdb's option --allow-group-access).
func (d *Dir) FileMode() fs.FileMode {
	if info, err := os.Stat(d.Path); err == nil && info.Mode().Perm()&0o050 == 0o050 {
		return 0o640
	}
	return 0o600
}

// FolderMode is FileMode for directories.
func (d *Dir) FolderMode() fs.FileMode { return d.FileMode() | d.FileMode()>>2&0o110 }

// Touch makes an empty file in the data directory, durably.
func (d *Dir) Touch(name string) error {
	path := filepath.Join(d.Path, name)
	if disk.SurelyExists(path) {
		return nil
	}
	return disk.Write(path, nil, d.FileMode())
}

// Remove deletes files in the data directory, durably; those that are missing are fine.
func (d *Dir) Remove(names ...string) error {
	gone := false
	for _, name := range names {
		err := os.Remove(filepath.Join(d.Path, name))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		gone = gone || err == nil
	}
	if !gone {
		return nil
	}
	return disk.SyncFolder(d.Path)
}

// Sync makes the data directory durable after a program ran with --no-sync. It makes one syncfs
// call per file system instead of one fsync per file. Since Linux 5.8 syncfs reports write errors.
func (d *Dir) Sync() error {
	folders := []string{d.Path}
	for _, l := range d.linkedFolders() {
		folders = append(folders, l.path)
	}
	for _, path := range folders {
		d, err := os.Open(path)
		if err != nil {
			return err
		}
		err = unix.Syncfs(int(d.Fd()))
		if err := errors.Join(err, d.Close()); err != nil {
			return fmt.Errorf("flush %s to disk: %w", path, err)
		}
	}
	if err := disk.SyncFolder(filepath.Dir(d.Path)); !errors.Is(err, fs.ErrPermission) {
		return err
	}
	return nil // the agent has created nothing in a parent that it may not read
}

// Real returns the data directory with links resolved. It is cached until Resolve, because Kill
// must not touch a disk that hangs.
func (d *Dir) Real() string {
	if known := d.real.Load(); known != nil {
		return *known
	}
	real, err := filepath.EvalSymlinks(d.Path)
	if err != nil {
		return d.Path
	}
	d.real.Store(&real)
	return real
}

// Resolve looks up Real again. An operator may move the directory and point a link at it.
func (d *Dir) Resolve() {
	if real, err := filepath.EvalSymlinks(d.Path); err == nil {
		d.real.Store(&real)
	}
}

// Base is the data directory with links resolved. Unlike Real, it does not change while the
// target of a link is missing.
func (d *Dir) Base() string {
	path := d.Path
	for range 40 { // as many links as Linux follows
		to, err := os.Readlink(path)
		if err != nil {
			break
		}
		path = filepath.Clean(disk.Under(filepath.Dir(path), to))
	}
	return path
}
