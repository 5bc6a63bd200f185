package pgbackrest

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/internal/restore"
	"github.com/tanist-ha/tanist/postgres"
)

// Query says which state of the data is wanted. All fields may be left out.
type Query struct {
	Target   restore.Target
	Backup   string
	Timeline postgres.Timeline
	// IsCopy means that the source may be running, and that its latest commits are not needed.
	IsCopy bool
}

// Activity changes for as long as a cluster archives.
type Activity struct {
	Highest postgres.Timeline // in the archive of one system identifier
	// LastSegment was archived last, at LastWrite, on any timeline and by any major version.
	LastSegment string
	LastWrite   time.Time
	writer      database
}

// Survey is what a restore would otherwise learn from the DCS.
type Survey struct {
	Activity
	Backup   Backup
	SystemID string
	Major    int
	End      postgres.Position // how far a replay can get, and the timeline to follow
	// IsEndGuessed means that the LSN of End rests on a size of segments that no backup proves.
	IsEndGuessed bool
	// Warnings are about newer commits that may yet be recovered. Gap is one of them, or empty.
	Warnings []string
	Gap      string
	// LeftOut are the files after End that a replay cannot use, or is not meant to.
	LeftOut []string
}

// ReachesEnd reports whether a replay that has stopped at l has read the last segment.
func (s Survey) ReachesEnd(l postgres.LSN) bool {
	return l+postgres.LSN(s.Backup.segmentSize()) >= s.End.LSN
}

// Survey chooses the backup and the timeline, when no cluster is left to say which they are.
func (s Stanza) Survey(ctx context.Context, q Query) (Survey, error) {
	i, err := s.Info(ctx)
	if err != nil {
		return Survey{}, err
	}
	backups, err := i.before(q.Target, q.Backup)
	if err != nil {
		return Survey{}, err
	}
	db := i.databaseOf(backups[0].Database)
	found := Survey{SystemID: db.SystemID.String(), Warnings: i.Problems()}
	found.Major, _ = strconv.Atoi(db.Version) // 0 for 9.6, which the caller refuses
	a, all, err := s.readArchives(ctx, i, found.SystemID, &found.Activity)
	if err == nil {
		err = a.addHistories(ctx, all)
	}
	if err != nil {
		return found, err
	}
	if found.writer.SystemID != db.SystemID && found.LastSegment != "" {
		found.Warnings = append(found.Warnings, fmt.Sprintf("the cluster later ran PostgreSQL %s, whose WAL cannot be "+
			"replayed on this backup: its commits, up to %s, are NOT restored", found.writer.Version,
			restore.FormatTime(found.LastWrite)))
	}
	isOther := func(b Backup) bool { return i.databaseOf(b.Database).SystemID != db.SystemID }
	i.Backup, backups = slices.DeleteFunc(i.Backup, isOther), slices.DeleteFunc(backups, isOther)
	t, err := all.choose(q.Timeline, upToTarget(i.Backup, q.Target))
	if err == nil {
		found.Backup, err = t.firstUsable(backups)
	}
	if err == nil {
		err = found.findEnd(ctx, a, t, q.IsCopy)
	}
	found.noteSuccessor(all, t)
	return found, err
}

// upToTarget returns the backups that can show which timeline has the target. A later one may
// follow a restore that has discarded the commits before the target.
func upToTarget(all []Backup, t restore.Target) []Backup {
	return slices.DeleteFunc(slices.Clone(all), func(b Backup) bool { return b.endsAfter(t) })
}

// findEnd sets s.End, and says what the archive has beyond it.
func (s *Survey) findEnd(ctx context.Context, a *archive, t timeline, isCopy bool) error {
	r, err := a.likeliestRoute(ctx, t, s.Backup, route.archiveEnd)
	if err != nil {
		return err
	}
	s.IsEndGuessed, s.Backup.sizes = len(s.Backup.segmentSizes()) > 1, []int{int(r.size)}
	s.End = postgres.Position{Timeline: r.number, LSN: r.archiveEnd()}
	gaps, err := a.gaps(ctx, r, r.startOf(s.Backup.Archive.Stop)+r.size, s.End.LSN)
	if err != nil {
		return err
	}
	if len(gaps) > 0 {
		s.End.LSN = gaps[0].from
		limit := s.End.LSN.String()
		if at, ok := a.files[r.nameAt(s.End.LSN-r.size)]; ok { // it shows whether a time is inside the gap
			limit += " (archived at " + restore.FormatTime(at) + ")"
		}
		text := fmt.Sprintf("%s from the archive, so the replay cannot go beyond %s: the commits in the later WAL, "+
			"which was archived until %s, are NOT restored", r.describe(gaps[0]), limit, restore.FormatTime(r.written))
		switch {
		case isCopy && a.mayBeUploading(r, gaps[0]): // the replay goes on if the segment arrives in time
			s.LeftOut = append(s.LeftOut, fmt.Sprintf("the source seems to be still archiving %s, so the copy may "+
				"end at %s, without the commits in the later WAL", r.nameAt(s.End.LSN), limit))
		case a.isInterrupted(r, gaps[0]):
			s.LeftOut = append(s.LeftOut, "the archiver was interrupted, and "+text)
		default:
			s.Gap, s.Warnings = text, append(s.Warnings, text)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(a.files)) {
		segment, isPartial := strings.CutSuffix(name, partialSuffix)
		if isPartial && r.startOf(segment) >= s.End.LSN && timelineOf(name) >= timelineOf(r.nameAt(s.End.LSN-r.size)) {
			s.LeftOut = append(s.LeftOut, "the commits in "+name+" are NOT restored: a standby archived that file "+
				"when it was promoted, and the archive does not show that the cluster went on with it")
		}
	}
	return nil
}

// noteSuccessor warns of a timeline that the operator has named, although the cluster has left it.
func (s *Survey) noteSuccessor(all timelines, t timeline) {
	for _, number := range slices.Backward(slices.Sorted(maps.Keys(all))) {
		if all[number].continues(t, s.Backup.segmentSize()) {
			s.LeftOut = append(s.LeftOut, fmt.Sprintf("timeline %d continues timeline %d, and its commits are NOT "+
				"restored", number, t.number))
			return
		}
	}
}

// Activity is cheaper than Survey, and works for a stanza that has no backup or does not exist.
func (s Stanza) Activity(ctx context.Context, systemID string) (found Activity, problems []string, _ error) {
	i, err := s.Info(ctx)
	if err == nil {
		_, _, err = s.readArchives(ctx, i, systemID, &found)
	}
	return found, i.unreadable(), err
}

// readArchives returns the archive of systemID with its timelines, and fills found.
func (s Stanza) readArchives(
	ctx context.Context, i Info, systemID string, found *Activity,
) (own *archive, ownEnds timelines, _ error) {
	isRead := map[string]bool{}
	for _, db := range i.DB {
		id := db.SystemID.String()
		if isRead[id] {
			continue
		}
		isRead[id] = true
		a, err := s.openArchive(ctx, i, id)
		if err != nil {
			return nil, nil, err
		}
		numbers := a.numbers()
		ends, err := a.ends(ctx, numbers...)
		if err != nil {
			return nil, nil, err
		}
		if t := ends.latest(); t.last != "" && !t.written.Before(found.LastWrite) {
			found.LastSegment, found.LastWrite, found.writer = t.last, t.written, db
		}
		if id == systemID {
			own, ownEnds, found.Highest = a, ends, slices.Max(append(numbers, 0))
		}
	}
	return own, ownEnds, nil
}
