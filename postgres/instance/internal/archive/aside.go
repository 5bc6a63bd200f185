package archive

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/postgres/instance/internal/datadir"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
)

// Files are kept aside in a folder that is laid out like pg_wal, with archive_status/NAME.ready for
// each: asynchronous archivers look there. They are moved or copied, never linked, as PostgreSQL
// reuses its segments. A file without a mark is an incomplete copy. A mark without a file is left
// by a move that was interrupted.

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
	if err != nil {
		return false
	}
	control, err := a.Data.ReadControl(ctx)
	if err != nil {
		return false
	}
	files, err := a.unarchived()
	if err != nil {
		return false
	}
	return a.checkAside(line, files) == nil || // saves the questions to PostgreSQL
		a.canMove() && a.checkAside(line, without(files, a.unneeded(ctx, control, nil, files))) == nil
}

// without returns the files that are not among others.
func without(files, others []string) []string {
	others = slices.Sorted(slices.Values(others))
	return slices.DeleteFunc(slices.Clone(files), func(name string) bool {
		_, found := slices.BinarySearch(others, name)
		return found
	})
}

// checkAside says why copies of these files cannot be kept aside for the archive_command line.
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
	case size == 0:
		return nil
	case free == nil:
		return errors.New("the free space is unknown")
	case *free-size < max(size, minFreeSpace):
		return fmt.Errorf("%d MB of WAL would leave too little of the %d MB that are free", size>>20, *free>>20)
	}
	return nil
}

// keepAside puts files of pg_wal into the folder: it moves the unneeded ones if it can, and copies
// the others. Those that it returns are on disk there, also after an error.
func (a *Archiver) keepAside(
	ctx context.Context, line string, files, unneeded []string, report func(text string),
) (kept []string, err error) {
	if err := a.checkAside(line, nil); err != nil {
		return nil, err
	}
	a.backlog.folderMu.Lock()
	defer a.backlog.folderMu.Unlock()
	folder := a.asideFolder()
	if len(unneeded) > 0 && a.canMove() {
		report(fmt.Sprintf("moving %d WAL files to %s", len(unneeded), folder))
		err := a.moveAside(folder, unneeded)
		kept = slices.DeleteFunc(slices.Clone(unneeded), func(name string) bool { return !isKept(folder, name) })
		if err != nil {
			return kept, fmt.Errorf("move WAL files to %s: %w", folder, err)
		}
	}
	rest := without(files, kept)
	if err := a.checkAside(line, rest); err != nil {
		return kept, err
	}
	if err := disk.MakeFolder(filepath.Join(folder, "archive_status")); err != nil {
		return kept, err
	}
	var reported time.Time
	for i, name := range rest {
		if ctx.Err() != nil {
			return kept, context.Cause(ctx)
		}
		if time.Since(reported) >= fileReportInterval {
			reported = time.Now()
			report(fmt.Sprintf("copying WAL file %d of %d to %s", i+1, len(rest), folder))
		}
		from := filepath.Join(a.walFolder(), name)
		if err := copyAside(folder, name, func(to string) error { return disk.CopyNew(from, to) }); err != nil {
			return kept, fmt.Errorf("copy %s to %s: %w", name, folder, err)
		}
		kept = append(kept, name)
	}
	return kept, nil
}

// copyAside writes the status file last: without one, a copy is incomplete.
func copyAside(folder, name string, create func(target string) error) error {
	ready, target := statusPath(folder, name)+".ready", filepath.Join(folder, name)
	if isKept(folder, name) {
		return nil
	}
	if os.Remove(ready) == nil { // half a copy must not have a mark
		if err := disk.SyncFolder(filepath.Dir(ready)); err != nil {
			return err
		}
	}
	_ = os.Remove(target) // if it stays, the copy fails
	if err := errors.Join(create(target), disk.SyncFolder(folder)); err != nil {
		_ = os.Remove(target) // it may fill the disk
		return err
	}
	return disk.Write(ready, nil, 0o600)
}

// isKept reports whether the folder has the whole file.
func isKept(folder, name string) bool {
	return disk.SurelyExists(statusPath(folder, name)+".ready") && disk.SurelyExists(filepath.Join(folder, name))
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
