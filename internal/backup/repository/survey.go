package repository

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
}

// Survey is what a restore would otherwise learn from the DCS.
type Survey struct {
	Backup   Backup
	SystemID string
	Major    int
	End      postgres.Position // of the archive, on the timeline to follow
	Highest  postgres.Timeline // in the archive
	// LastSegment was archived last, at LastWrite, on any timeline and by any major version.
	LastSegment string
	LastWrite   time.Time
	Warnings    []string
}

// Survey chooses the backup and the timeline.
func (s Stanza) Survey(ctx context.Context, q Query) (Survey, error) {
	i, err := s.info(ctx)
	if err != nil {
		return Survey{}, err
	}
	backups, err := i.before(q.Target, q.Backup)
	if err != nil {
		return Survey{}, err
	}
	db := i.databaseOf(backups[0])
	found := Survey{SystemID: db.SystemID.String(), Warnings: i.problems()}
	found.Major, _ = strconv.Atoi(db.Version) // 0 for 9.6, which the caller refuses
	own, err := s.readArchives(ctx, i, &found)
	if err != nil {
		return found, err
	}
	isOther := func(b Backup) bool { return i.databaseOf(b).SystemID != db.SystemID }
	i.Backup, backups = slices.DeleteFunc(i.Backup, isOther), slices.DeleteFunc(backups, isOther)
	t, err := own.choose(q.Timeline, upToTarget(i.Backup, q.Target))
	if err != nil {
		return found, err
	}
	at := slices.IndexFunc(backups, t.descendsFrom)
	if at < 0 {
		return found, fmt.Errorf("timeline %d descends from no backup that fits; the newest one is on timeline %d, "+
			"which --timeline can name", t.number, backups[0].end().Timeline)
	}
	found.Backup, found.Highest = backups[at], slices.Max(slices.Collect(maps.Keys(own)))
	found.End = postgres.Position{Timeline: t.number, LSN: t.end(found.Backup.segmentSize())}
	return found, nil
}

// upToTarget returns the backups that can show which timeline has the target. A later one may
// follow a restore that has discarded the commits before the target.
func upToTarget(all []Backup, t restore.Target) []Backup {
	return slices.DeleteFunc(slices.Clone(all), func(b Backup) bool { return b.endsAfter(t) })
}

// readArchives returns the archive of found.SystemID, and notes the last write to any archive.
func (s Stanza) readArchives(ctx context.Context, i info, found *Survey) (archive, error) {
	own, writer := archive{}, database{}
	for _, db := range i.DB {
		a := archive{}
		if db.SystemID.String() == found.SystemID {
			a = own
		}
		if err := s.readArchive(ctx, a, i.Name, db); err != nil {
			return nil, err
		}
		if t := a.latest(); !t.written.Before(found.LastWrite) {
			found.LastSegment, found.LastWrite, writer = t.last, t.written, db
		}
	}
	if writer.SystemID.String() != found.SystemID {
		found.Warnings = append(found.Warnings, fmt.Sprintf("the cluster later ran PostgreSQL %s, whose WAL cannot be "+
			"replayed on this backup: its commits, up to %s, are NOT restored", writer.Version,
			restore.FormatTime(found.LastWrite)))
	}
	return own, nil
}

// choose returns the timeline that is named, or else the only one that can be the cluster's.
func (a archive) choose(named postgres.Timeline, backups []Backup) (timeline, error) {
	switch all := a.candidates(backups); {
	case named != 0 && a[named].last == "":
		return timeline{}, fmt.Errorf("the archive has no WAL of timeline %d", named)
	case named != 0:
		return a[named], nil
	case len(all) == 0:
		return timeline{}, fmt.Errorf("the archive does not have the WAL of the backup %s",
			backups[len(backups)-1].Label)
	case len(all) == 1:
		return all[0], nil
	default:
		var texts []string
		for _, t := range all {
			texts = append(texts, fmt.Sprintf("timeline %d was archived until %s", t.number,
				restore.FormatTime(t.written)))
		}
		return timeline{}, fmt.Errorf("the history has branched, as after a restore or a test "+
			"restore, so name the cluster's timeline with --timeline: %s", strings.Join(texts, "; "))
	}
}
