package pgbackrest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/internal/backup"
	"github.com/tanist-ha/tanist/postgres"
)

const (
	// checkedWAL bounds the cost of a check to about a hundred calls for each repository.
	checkedWAL = 400 << 30
	// namedGaps is how many are worth a sentence.
	namedGaps = 3
)

// Window looks for gaps in the WAL that follows the backups. PostgreSQL cannot know of them:
// beyond archive-push-queue-max, pgBackRest drops a segment and reports it as archived.
func (s Stanza) Window(ctx context.Context, i Info, q backup.WindowQuery) (backup.Window, error) {
	backups := slices.DeleteFunc(slices.Clone(i.Backup), func(b Backup) bool {
		return i.databaseOf(b.Database).SystemID.String() != q.SystemID || b.Archive.Start == ""
	})
	if len(backups) == 0 {
		return backup.Window{}, i.explain(errors.New("the repository has no backup of the cluster's present data"))
	}
	if q.Timeline == 0 {
		q.Timeline = backups[len(backups)-1].end().Timeline
	}
	a, err := s.openArchive(ctx, i, q.SystemID)
	if err != nil {
		return backup.Window{}, err
	}
	r, err := a.routeOf(ctx, q, backups)
	if err != nil {
		return backup.Window{}, err
	}
	all := slices.Clone(backups)
	if backups = slices.DeleteFunc(backups, func(b Backup) bool { return !r.descendsFrom(b) }); len(backups) == 0 {
		return backup.Window{}, i.explain(fmt.Errorf(
			"no backup can be recovered to timeline %d with the WAL in the archive", q.Timeline))
	}
	due, end := r.expected(q.LastArchived, backups[len(backups)-1])
	first := r.startOf(backups[0].Archive.Start)
	from := max(first, end-min(end, checkedWAL))
	gaps, err := a.gaps(ctx, r, from, end)
	if err != nil {
		return backup.Window{}, err
	}
	gaps = slices.DeleteFunc(gaps, func(g gap) bool {
		return g.from >= due && (a.isInterrupted(r, g) || a.mayBeUploading(r, g))
	})
	w := a.windowOf(r, backups, gaps)
	for _, g := range slices.Backward(gaps) {
		if !r.isExpired(g, all) && len(w.Gaps) < namedGaps {
			w.Gaps = append(w.Gaps, r.describe(g))
		}
	}
	if problems := i.Problems(); len(gaps) > 0 && len(problems) > 0 {
		w.Unchecked = "a repository that may have the missing WAL cannot be read: " + strings.Join(problems, "; ")
	} else if from > first {
		w.Unchecked = fmt.Sprintf("only the last %d GB of WAL are checked, from the segment %s on", checkedWAL>>30,
			r.nameAt(from))
	}
	return w, nil
}

func (a *archive) routeOf(ctx context.Context, q backup.WindowQuery, backups []Backup) (route, error) {
	all, err := a.ends(ctx, q.Timeline)
	if err != nil {
		return route{}, err
	}
	t, oldest, newest := all[q.Timeline], backups[0], backups[len(backups)-1]
	if t.history, err = a.history(ctx, q.Timeline); err != nil {
		return route{}, err
	}
	oldest.sizes = newest.segmentSizes() // the check begins with the oldest, but has the present size
	return a.likeliestRoute(ctx, t, oldest, func(r route) postgres.LSN {
		_, end := r.expected(q.LastArchived, newest)
		return end
	})
}

// expected returns up to where all WAL must be in the archive by now, and where the check ends. The
// two differ only if PostgreSQL has not said which segment it has archived last. Later segments
// arrive in any order with a parallel archive-push, so a hole among them is not a gap yet.
func (r route) expected(lastArchived string, newest Backup) (due, end postgres.LSN) {
	due = r.startOf(newest.Archive.Stop) + r.size
	if len(r.history) > 0 {
		fork := r.history[len(r.history)-1].LSN
		due = max(due, fork-fork%r.size)
	}
	if start := r.startOf(lastArchived); r.nameAt(start) == lastArchived {
		due = max(due, start+r.size)
		return due, due
	}
	return due, max(due, r.archiveEnd())
}

// windowOf returns the range around the newest backup that has its own WAL. backups has the oldest
// first.
func (a *archive) windowOf(r route, backups []Backup, gaps []gap) (w backup.Window) {
	var reach postgres.LSN // the start of the first gap after that backup, or 0
	for _, b := range slices.Backward(backups) {
		var next postgres.LSN
		if n := slices.IndexFunc(gaps, func(g gap) bool { return g.to > r.startOf(b.Archive.Start) }); n >= 0 {
			next = max(gaps[n].from, 1)
		}
		if next != 0 && next <= r.startOf(b.Archive.Stop) || !w.From.IsZero() && next != reach {
			continue
		}
		w.From, reach = b.Ended().Add(time.Second).UTC(), next
	}
	if reach != 0 {
		w.EndsAt = a.files[r.nameAt(reach-r.size)].UTC()
	}
	return w
}

// isExpired reports whether retention-archive explains g. It deletes the WAL from the end of one
// backup up to the start of another, in the order of the segments' names. The second backup may be
// on a branch that r has left.
func (r route) isExpired(g gap, backups []Backup) bool {
	lastKept := r.nameAt(g.from - r.size)
	followsBackup := slices.ContainsFunc(backups, func(b Backup) bool { return b.Archive.Stop == lastKept })
	return slices.ContainsFunc(backups, func(b Backup) bool {
		if r.descendsFrom(b) {
			return r.startOf(b.Archive.Start) == g.to
		}
		return followsBackup && r.nameAt(g.to-r.size) < b.Archive.Start && b.Archive.Start <= r.nameAt(g.to)
	})
}
