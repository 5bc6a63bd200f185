package archive

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/tanist-ha/tanist/postgres/instance/internal/datadir"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
)

// Files are kept aside in a folder that is laid out like pg_wal, with archive_status/NAME.ready for
// each: asynchronous archivers look there. They are copies, not links, as PostgreSQL reuses its
// segments.

// minFreeSpace is how much space stays free, however small the copies are.
const minFreeSpace = 64 << 20

// asideFolder is where this cluster's files are kept, or "" if there is no cluster. It is named
// after the system identifier, so that the files never reach another cluster's archive.
func (a *Archiver) asideFolder() string {
	id := a.Data.SystemID()
	if id == "" {
		return ""
	}
	return filepath.Join(a.Data.Beside(datadir.UnarchivedSuffix), id)
}

// plainPath matches what a shell takes as one word: archive_command need not quote %p.
var plainPath = regexp.MustCompile(`^[\pL\pN_./%@+,:=-]+$`)

// relativePath is the folder as archive_command sees it. The path is relative to the data
// directory, as PostgreSQL's is: some commands put the data directory in front of it.
func (a *Archiver) relativePath(folder string) (string, error) {
	state, err := filepath.EvalSymlinks(a.Data.StateDir)
	if err != nil {
		return "", err
	}
	below := strings.TrimPrefix(folder, filepath.Clean(a.Data.StateDir))
	path, err := filepath.Rel(a.Data.Real(), filepath.Join(state, below))
	if err == nil && !plainPath.MatchString(path) {
		err = fmt.Errorf("the path %q would need quotes in archive_command", path)
	}
	return path, err
}

// CanKeepAside reports whether the files that wait for the archive could be kept aside now.
func (a *Archiver) CanKeepAside(ctx context.Context) bool {
	line, err := a.archiveCommand(ctx)
	return err == nil && a.checkAside(line, a.unarchived()) == nil
}

// checkAside says why these files cannot be kept aside for the archive_command line.
func (a *Archiver) checkAside(line string, files []string) error {
	if err := a.checkReachesAside(line); err != nil {
		return err
	}
	if !a.Data.IsStateDurable() {
		return fmt.Errorf("%s may not survive this machine or container", a.Data.StateDir)
	}
	var size int64
	for _, name := range files {
		if info, err := os.Stat(filepath.Join(a.walFolder(), name)); err == nil { // else it is archived by now
			size += info.Size()
		}
	}
	return checkFreeSpace(size, disk.Free(a.Data.StateDir))
}

// checkReachesAside says why the archive_command line cannot be given a file that is kept aside.
func (a *Archiver) checkReachesAside(line string) error {
	if !strings.Contains(strings.ReplaceAll(line, "%%", ""), "%p") {
		return errors.New("archive_command has no %p, so it cannot be given a file outside of pg_wal")
	}
	_, err := a.relativePath(a.asideFolder())
	return err
}

// checkFreeSpace lets copies take half of the free space at most.
func checkFreeSpace(size int64, free *int64) error {
	switch {
	case free == nil:
		return errors.New("the free space is unknown")
	case *free-size < max(size, minFreeSpace):
		return fmt.Errorf("%d MB of WAL would leave too little of the %d MB that are free", size>>20, *free>>20)
	}
	return nil
}

// keepAside copies files of pg_wal to the folder. Those that it returns are on disk there, also
// after an error.
func (a *Archiver) keepAside(ctx context.Context, line string, files []string) (kept []string, err error) {
	if err := a.checkAside(line, files); err != nil {
		return nil, err
	}
	a.backlog.folderMu.Lock()
	defer a.backlog.folderMu.Unlock()
	folder := a.asideFolder()
	if err := disk.MakeFolder(filepath.Join(folder, "archive_status")); err != nil {
		return nil, err
	}
	for i, name := range files {
		if ctx.Err() != nil {
			return files[:i], context.Cause(ctx)
		}
		if err := copyAside(a.walFolder(), folder, name); err != nil {
			return files[:i], fmt.Errorf("copy %s to %s: %w", name, folder, err)
		}
	}
	return files, nil
}

// copyAside writes the status file last: without one, a copy is incomplete.
func copyAside(from, to, name string) error {
	ready, target := statusPath(to, name)+".ready", filepath.Join(to, name)
	if disk.Exists(ready) {
		return nil
	}
	_ = os.Remove(target) // if it stays, the copy fails
	if err := disk.CopyNew(filepath.Join(from, name), target); err != nil {
		_ = os.Remove(target) // it may fill the disk
		return err
	}
	if err := disk.SyncFolder(to); err != nil {
		return err
	}
	return disk.Write(ready, nil, 0o600)
}

// passToBackground leaves files that were kept aside to the background.
func (a *Archiver) passToBackground(kept []string) error {
	if len(kept) == 0 {
		return nil
	}
	defer a.Resume()
	for _, name := range kept {
		if err := a.markDone(name); err != nil {
			return err
		}
	}
	return disk.SyncFolder(filepath.Join(a.walFolder(), "archive_status"))
}
