package datadir

import (
	"errors"
	"io"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
)

// A rewind or a new clone replaces the logs in the data directory with those of its source. But a
// former primary's logs and core files are the evidence of its failure. So they are moved aside
// meanwhile, into one folder for each folder that they come from.

const logsSuffix = ".own-logs"

// copiedLogsLimit is how many bytes are kept of a folder that has to be copied to another file
// system. That one may be small, or in memory.
const copiedLogsLimit = 64 << 20

// topLevelLog matches the logs and core files that are directly in a data directory.
var topLevelLog = regexp.MustCompile(`^(core(\.\d+)?|logfile|serverlog|.*\.(log|csv))$`)

// MoveLogsAside moves the logs out of the data directory. logDirectory is that setting, or "".
func (d *Dir) MoveLogsAside(logDirectory string) error {
	folders := append([]string{"."}, logFolders...)
	if name, ok := d.inside(logDirectory); ok && mayHoldLogs(name) && !slices.Contains(folders, name) {
		folders = append(folders, name)
	}
	var errs []error
	for _, folder := range folders {
		errs = append(errs, d.moveLogsAside(folder))
	}
	return errors.Join(errs...)
}

// mayHoldLogs is false for the folders that may be PostgreSQL's own, whose files must be copied.
func mayHoldLogs(folder string) bool {
	top, _, _ := strings.Cut(folder, "/")
	return top != "base" && top != "global" && (!strings.HasPrefix(top, "pg_") || top == "pg_log" || top == "pg_logs")
}

func (d *Dir) moveLogsAside(folder string) error {
	logs := d.logsIn(folder)
	if len(logs) == 0 {
		return nil
	}
	aside := filepath.Join(d.Beside(logsSuffix), "from-"+url.PathEscape(folder))
	if err := disk.MakeFolder(aside); err != nil {
		return err
	}
	canRename, room := disk.CanRename(d.Under(folder), aside), int64(copiedLogsLimit)
	var errs []error
	for _, log := range logs {
		from, to := filepath.Join(d.Under(folder), log.Name()), unusedName(aside, log.Name())
		switch {
		case canRename:
			errs = append(errs, os.Rename(from, to))
		case room > 0 && (log.Size() <= room || !strings.HasPrefix(log.Name(), "core")):
			errs = append(errs, moveEnd(from, to, min(room, log.Size())))
			room -= log.Size()
		}
	}
	return errors.Join(append(errs, disk.SyncFolder(aside))...)
}

// logsIn lists the logs in a folder of the data directory, the newest first. A folder that is a
// link has none: copies do not follow it.
func (d *Dir) logsIn(folder string) (logs []fs.FileInfo) {
	if folder != "." && !isFolder(d.Under(folder)) {
		return nil
	}
	entries, _ := os.ReadDir(d.Under(folder)) // the copy reports a folder that cannot be read
	for _, e := range entries {
		info, err := e.Info()
		if err == nil && info.Mode().IsRegular() && (folder != "." || topLevelLog.MatchString(e.Name())) {
			logs = append(logs, info)
		}
	}
	slices.SortFunc(logs, func(a, b fs.FileInfo) int { return b.ModTime().Compare(a.ModTime()) })
	return logs
}

// moveEnd moves the last size bytes of a file to another file system.
func moveEnd(from, to string, size int64) error {
	in, err := os.Open(from)
	if err != nil {
		return err
	}
	defer in.Close()
	if _, err := in.Seek(-size, io.SeekEnd); err != nil {
		return err
	}
	if err := disk.Create(to, in); err != nil {
		return errors.Join(err, os.Remove(to))
	}
	return os.Remove(from)
}

// unusedName returns a path for name in folder that replaces no file.
func unusedName(folder, name string) string {
	path := filepath.Join(folder, name)
	for disk.SurelyExists(path) {
		path += ".kept"
	}
	return path
}

// PutLogsBack undoes MoveLogsAside. afterCopy says that a copy has just brought the logs of its
// source. Those are deleted, or they would pass for this member's. A failure is only logged.
func (d *Dir) PutLogsBack(afterCopy bool) {
	root := d.Beside(logsSuffix)
	entries, err := os.ReadDir(root)
	if errors.Is(err, fs.ErrNotExist) {
		return
	}
	for _, e := range entries {
		folder, errName := url.PathUnescape(strings.TrimPrefix(e.Name(), "from-"))
		if errName == nil && filepath.IsLocal(folder) && mayHoldLogs(folder) {
			err = errors.Join(err, d.putLogsBack(filepath.Join(root, e.Name()), folder, afterCopy))
		}
	}
	if err = errors.Join(err, os.Remove(root)); err != nil {
		d.Log.Warn("this member's earlier logs could not be moved back into the data directory",
			"directory", root, "error", err)
	}
}

func (d *Dir) putLogsBack(aside, folder string, afterCopy bool) error {
	to := d.Under(folder)
	own, err := os.ReadDir(aside)
	if err := errors.Join(err, os.MkdirAll(to, d.FileMode()|d.FileMode()>>2&0o110)); err != nil {
		return err
	}
	if afterCopy {
		for _, log := range d.logsIn(folder) {
			err = errors.Join(err, os.Remove(filepath.Join(to, log.Name())))
		}
	}
	for _, e := range own {
		err = errors.Join(err, disk.Move(filepath.Join(aside, e.Name()), unusedName(to, e.Name())))
	}
	return errors.Join(err, disk.SyncFolder(to), os.Remove(aside))
}
