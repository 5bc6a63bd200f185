package archive

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"

	"github.com/tanist-ha/tanist/internal/shellwords"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
)

// A promotion archives the old timeline's last segment as NAME.partial. If that primary is lost and
// another standby is promoted in the same segment, its file has the same name and other bytes. The
// archive refuses it, and PostgreSQL's archiver never goes on to the next file.
//
// No recovery requests a .partial file. The new timeline's segment of that number begins with a
// copy of its records, so it can replace the file as soon as it is complete (PostgreSQL source,
// CleanupAfterArchiveRecovery).

// SkippedSuffix names the folder with the copies of skipped .partial files. Nothing archives or
// deletes them.
const SkippedSuffix = ".skipped-wal"

// partialSkip is the state of SkipFailedPartial.
type partialSkip struct {
	isRunning atomic.Bool
	problem   atomic.Pointer[string] // why the last attempt has failed
}

// SkipFailedPartial begins to skip the file on which a primary's archiver has failed, if that is a
// .partial file that the archive can do without. It returns why an earlier attempt has failed.
func (a *Archiver) SkipFailedPartial(f *postgres.SQLFacts) []postgres.Ailment {
	s := &a.partial
	if f == nil || f.InRecovery || !strings.HasSuffix(f.Health.ArchiveFailed, ".partial") {
		s.problem.Store(nil)
		return nil
	}
	// An instance that was never configured only observes the server.
	if server := a.Server.Running(); server != nil && a.Conf.Changes() > 0 && !s.isRunning.Swap(true) {
		name, end := f.Health.ArchiveFailed, f.Position()
		isSameServer := func() bool { return a.Server.Running() == server }
		a.Life.Go(func(context.Context) {
			defer s.isRunning.Store(false)
			if err := a.skipPartial(name, end, isSameServer); err != nil {
				s.problem.Store(new(a.describeUnskipped(name, err)))
			} else {
				s.problem.Store(nil)
			}
		})
	}
	if problem := s.problem.Load(); problem != nil {
		return []postgres.Ailment{{Kind: postgres.ArchiveFails, Cause: *problem}}
	}
	return nil
}

func (a *Archiver) describeUnskipped(name string, err error) string {
	status := statusPath(a.walFolder(), name)
	return fmt.Sprintf("%s blocks the archive, and the agent cannot skip it: %v (hint: copy that file from pg_wal "+
		"to another disk, and then run mv %s %s)",
		name, err, shellwords.Quote(status+".ready"), shellwords.Quote(status+".done"))
}

// skipPartial does nothing unless the file still waits, and the server's flushed WAL, which ends at
// end, has superseded it. Whenever it is interrupted, the file either still waits or has a copy.
func (a *Archiver) skipPartial(name string, end postgres.Position, isSameServer func() bool) error {
	status := statusPath(a.walFolder(), name)
	if waits, err := disk.Lookup(status + ".ready"); !waits {
		return err
	}
	source := filepath.Join(a.walFolder(), name)
	info, err := os.Stat(source)
	if err != nil || !isSuperseded(name, int(info.Size()), end) {
		return err
	}
	if err := a.checkRoomForCopy(info.Size()); err != nil {
		return err
	}
	// The file's name is not unique, but a member does not use a timeline twice.
	folder := fmt.Sprintf("%s/%s-timeline-%d", a.Data.Beside(SkippedSuffix), a.Data.SystemID(), end.Timeline)
	if err := copyInto(folder, source); err != nil {
		return fmt.Errorf("copy it: %w", err)
	}
	if !isSameServer() { // the data directory may have been replaced during a slow copy
		return nil
	}
	if err := os.Rename(status+".ready", status+".done"); errors.Is(err, os.ErrNotExist) {
		return nil // PostgreSQL has archived it after all
	} else if err != nil {
		return fmt.Errorf("mark it as done: %w", err)
	}
	a.Log.Warn("skipped a .partial WAL file that could not be archived, so that archiving can continue; "+
		"recovery does not need it, because the next timeline's segment has its records",
		"file", name, "copy", filepath.Join(folder, name))
	a.wakeArchiver()
	return nil
}

// isSuperseded reports whether the WAL of a later timeline, which ends at end, has completed the
// segment of the .partial file. That file has the size of a whole segment.
func isSuperseded(name string, size int, end postgres.Position) bool {
	segment, isPartial := strings.CutSuffix(name, ".partial")
	timeline, start, err := postgres.ParseWALFileName(segment, size)
	return isPartial && err == nil && timeline < end.Timeline && start+postgres.LSN(size) <= end.LSN
}

func (a *Archiver) checkRoomForCopy(size int64) error {
	if !a.Data.IsStateDurable() {
		return fmt.Errorf("a copy in %s may not survive this machine or container", a.Data.StateDir)
	}
	if checkFreeSpace(size, disk.Free(a.Data.StateDir)) != nil { // its figures would keep changing the finding
		return fmt.Errorf("%s has too little free space for a copy", a.Data.StateDir)
	}
	return nil
}

// copyInto copies a file durably. The copy gets its name only when it is complete.
func copyInto(folder, source string) error {
	if err := disk.MakeFolder(folder); err != nil {
		return err
	}
	target := filepath.Join(folder, filepath.Base(source))
	temporary := target + ".incomplete"
	_ = os.Remove(temporary) // left by a crash; if it stays, the copy fails
	defer os.Remove(temporary)
	if err := disk.CopyNew(source, temporary); err != nil {
		return err
	}
	if err := os.Rename(temporary, target); err != nil {
		return err
	}
	return disk.SyncFolder(folder)
}
