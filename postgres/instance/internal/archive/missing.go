package archive

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/datadir"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
)

// enoughFound is after how many segments in a row the archive is trusted to have the older ones.
// One would do, but some tools archive several at once.
const enoughFound = 16

// markedAsArchived lists the files of pg_wal that PostgreSQL will not archive, sorted by name.
func (a *Archiver) markedAsArchived() (names []string) {
	entries, _ := os.ReadDir(filepath.Join(a.walFolder(), "archive_status")) // unreadable: the server fails
	for _, e := range entries {
		if name, ok := strings.CutSuffix(e.Name(), ".done"); ok {
			names = append(names, name)
		}
	}
	return names
}

func isSegment(name string) bool { return len(name) == len("000000010000000000000001") }

// maxHeld is how many segments a promotion keeps open.
const maxHeld = 256

// holdSegments opens the newest segments that are marked as archived.
func (a *Archiver) holdSegments() *datadir.HeldWAL {
	names := slices.DeleteFunc(a.markedAsArchived(), func(name string) bool { return !isSegment(name) })
	return a.Data.HoldWAL(names[max(0, len(names)-maxHeld):])
}

// survey compares the WAL from before the timeline own with the archive.
type survey struct {
	*Archiver
	own         postgres.Lineage
	held        *datadir.HeldWAL
	segmentSize int

	missing   []string          // sorted by name
	differing []string          // the archive has another content under these names
	beyond    string            // the missing segment at which our WAL has ended, if no newer one was found
	oldest    postgres.Timeline // of the segments that were looked for
	cannotAsk error             // the remaining files count as missing
}

// errDataReplaced says that pg_control is gone or another one, as during a restore or a major
// upgrade. Backup tools read it, so their answers mean nothing then.
var errDataReplaced = errors.New("the data directory is being replaced")

// watchFile returns a check whether the file is missing, or is no longer the one that it is now.
func watchFile(path string) (isReplaced func() bool) {
	before, errBefore := os.Stat(path)
	return func() bool {
		now, err := os.Stat(path)
		if err = errors.Join(errBefore, err); err != nil {
			return errors.Is(err, fs.ErrNotExist)
		}
		return !os.SameFile(before, now)
	}
}

// addMissing has the files from before the timeline own archived that the archive lacks. It returns
// the segment, if any, up to which older ones are missing too. An error means that a gap may be
// left.
func (a *Archiver) addMissing(
	ctx context.Context, own postgres.Lineage, held *datadir.HeldWAL,
) (beyond string, err error) {
	isReplaced := watchFile(a.Data.ControlPath())
	control, err := a.Data.ReadControl(ctx)
	if isReplaced() {
		return "", errDataReplaced
	}
	if err != nil || len(own.History) == 0 {
		return "", err
	}
	s := &survey{Archiver: a, own: own, held: held, segmentSize: control.WALSegmentSize}
	if err := s.findSegments(ctx); err != nil {
		return "", err
	}
	if s.findHistories(ctx); ctx.Err() != nil {
		return "", ctx.Err()
	}
	if isReplaced() {
		return "", errDataReplaced
	}
	if len(s.missing) > 0 {
		if err := s.keepMissing(ctx); err != nil {
			return "", fmt.Errorf("%s, are missing, and could not all be added: %w", describeFiles(s.missing), err)
		}
		a.Log.Info("archiving WAL of the former leader that the archive lacks", "files", describeFiles(s.missing))
	}
	if len(s.differing) > 0 { // nothing shows which one is right, so neither is replaced
		return "", fmt.Errorf("its %s differs from this member's", s.differing[0])
	}
	return s.beyond, nil
}

// findSegments asks for the whole segments that a recovery reads before own begins, the newest
// first.
func (s *survey) findSegments(ctx context.Context) error {
	size, last := postgres.LSN(s.segmentSize), s.own.History[len(s.own.History)-1]
	foundAny, inRow := false, 0
	s.oldest = last.Parent
	for end := last.LSN / size * size; end > size && inRow < enoughFound; end -= size { // initdb skips the first
		s.oldest = s.timelineOf(end - 1)
		name, err := postgres.WALFileName(s.oldest, end-1, s.segmentSize)
		if err = errors.Join(err, ctx.Err()); err != nil {
			return err
		}
		if disk.SurelyExists(statusPath(s.walFolder(), name) + ".ready") { // PostgreSQL archives it
			continue
		}
		if isKept(s.asideFolder(), name) { // from this member's own time as the leader
			continue
		}
		switch l, isHere := s.lookUp(ctx, name); {
		case l == identical:
			foundAny, inRow = true, inRow+1
			s.held.Release(name)
		case l == different:
			s.differing, inRow = append(s.differing, name), inRow+1
		case isHere:
			s.missing, inRow = append(s.missing, name), 0
		case foundAny: // it has probably expired
			return nil
		default:
			s.beyond = name
			return nil
		}
	}
	return nil
}

// lookUp compares a segment of the archive with ours. If we have none, any whole one is identical.
func (s *survey) lookUp(ctx context.Context, name string) (l likeness, isHere bool) {
	read := func(use func(io.Reader) error) bool {
		return s.held.Read(name, s.segmentSize, use) == nil
	}
	found := s.ask(ctx, name, func(theirs *os.File) {
		isHere = read(func(ours io.Reader) (err error) {
			l, err = compare(name, theirs, ours)
			return err
		})
		if !isHere {
			if info, err := theirs.Stat(); err == nil && info.Size() >= int64(s.segmentSize) {
				l = identical
			} else {
				l = truncated
			}
		}
	})
	if !found {
		return absent, read(func(io.Reader) error { return nil })
	}
	return l, isHere
}

// findHistories asks for the history files that a recovery through those segments looks for. A
// leader may be lost before it has archived its own.
func (s *survey) findHistories(ctx context.Context) {
	for t := max(s.oldest, 2); t < s.own.Timeline; t++ {
		name := postgres.HistoryFileName(t)
		isMarked := disk.SurelyExists(statusPath(s.walFolder(), name) + ".done")
		if isMarked && disk.SurelyExists(s.Data.HistoryPath(t)) && !s.ask(ctx, name, nil) {
			s.missing = append(s.missing, name)
		}
	}
	slices.Sort(s.missing)
}

// ask is fetch, but gives up on an archive that cannot be asked.
func (s *survey) ask(ctx context.Context, name string, use func(*os.File)) (found bool) {
	if s.cannotAsk == nil {
		found, s.cannotAsk = s.fetch(ctx, name, use)
	}
	return found
}

// keepMissing leaves the missing files to the background.
func (s *survey) keepMissing(ctx context.Context) error {
	line, err := s.archiveCommand(ctx)
	if err == nil {
		err = s.checkReachesAside(line)
	}
	if err == nil {
		err = checkFreeSpace(int64(len(s.missing))*int64(s.segmentSize), disk.Free(s.Data.StateDir))
	}
	if err != nil {
		return err
	}
	defer s.Resume()
	s.backlog.folderMu.Lock()
	defer s.backlog.folderMu.Unlock()
	folder := s.asideFolder()
	if err := disk.MakeFolder(filepath.Join(folder, "archive_status")); err != nil {
		return err
	}
	var first error
	for _, name := range s.missing {
		if err := s.keep(folder, name); first == nil {
			first = err
		}
		s.held.Release(name)
	}
	return first
}

// keep is copyAside for a file that may be held.
func (s *survey) keep(folder, name string) error {
	if isKept(folder, name) {
		return nil
	}
	err := copyAside(folder, name, func(target string) error {
		create := func(r io.Reader) error { return disk.Create(target, r) }
		return s.held.Read(name, s.segmentSize, create)
	})
	if err != nil || !disk.SurelyExists(filepath.Join(s.walFolder(), name)) {
		return err
	}
	// A checkpoint would queue a segment without a status, and the archive may refuse it then.
	return os.WriteFile(statusPath(s.walFolder(), name)+".done", nil, s.Data.FileMode())
}

// timelineOf is the timeline whose segment a recovery needs, if that segment ends with l.
func (s *survey) timelineOf(l postgres.LSN) postgres.Timeline {
	for _, sw := range s.own.History {
		if l < sw.LSN {
			return sw.Parent
		}
	}
	return s.own.Timeline
}
