package pgbackrest

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/internal/restore"
	"github.com/tanist-ha/tanist/postgres"
)

// timeline is what the archive has of one.
type timeline struct {
	number  postgres.Timeline
	last    string // the name of its last complete segment; empty if it has none
	written time.Time
	history postgres.History // nil if the file is missing, as in a stanza that began later
	began   time.Time        // when that file was archived
}

// timelines are listed, and not probed, because their numbers have gaps.
type timelines map[postgres.Timeline]timeline

// end is that of the timeline's last segment.
func (t timeline) end(segmentSize int) postgres.LSN {
	_, start, err := postgres.ParseWALFileName(t.last, segmentSize)
	if err != nil {
		return 0
	}
	return start + postgres.LSN(segmentSize)
}

func (t timeline) descendsFrom(b Backup) bool {
	fork, isAncestor := t.history.SwitchPoint(b.end().Timeline)
	return t.number == b.end().Timeline || isAncestor && fork >= b.end().LSN
}

// continues reports whether t has taken the place of parent. After a failover, the parent ends in
// the segment of the fork. It goes on if t is that of a restore, which may have been only a test.
// Such a test forks at the end of the archive, so one whole segment after the fork is too much.
func (t timeline) continues(parent timeline, segmentSize int) bool {
	fork, isAncestor := t.history.SwitchPoint(parent.number)
	end := parent.end(segmentSize)
	return isAncestor && (end <= fork || end < fork+postgres.LSN(segmentSize) && !parent.written.After(t.written))
}

// candidates are the timelines on which the cluster may have run last. backups has the oldest
// first. The newest may be that of a test restore, beside which the cluster went on archiving.
func (a timelines) candidates(backups []Backup) (found []timeline) {
	newest := backups[len(backups)-1]
	all, size := slices.Collect(maps.Values(a)), newest.segmentSize()
	for _, number := range slices.Sorted(maps.Keys(a)) {
		t := a[number]
		isContinued := slices.ContainsFunc(all, func(child timeline) bool { return child.continues(t, size) })
		isLater := t.number > newest.end().Timeline && t.written.After(newest.Ended())
		ranBeside := slices.ContainsFunc(backups, func(b Backup) bool {
			return t.number < b.end().Timeline && t.written.After(a.inUseSince(b)) &&
				a[newest.end().Timeline].descendsFrom(b)
		})
		if t.last != "" && !isContinued && (t.descendsFrom(newest) || isLater || ranBeside) {
			found = append(found, t)
		}
	}
	return found
}

// inUseSince is the earliest time at which the timeline of b is known to have existed.
func (a timelines) inUseSince(b Backup) time.Time {
	if began := a[b.end().Timeline].began; !began.IsZero() && began.Before(b.Ended()) {
		return began
	}
	return b.Ended()
}

// latest is the timeline that was written last.
func (a timelines) latest() (latest timeline) {
	for _, number := range slices.Sorted(maps.Keys(a)) {
		if !a[number].written.Before(latest.written) {
			latest = a[number]
		}
	}
	return latest
}

// choose returns the timeline that is named, or else the only one that can be the cluster's.
func (a timelines) choose(named postgres.Timeline, backups []Backup) (timeline, error) {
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

// firstUsable returns the first of the backups from which a replay gets onto t. With
// archive-check=n, a backup may be listed although the archive ends before it does.
func (t timeline) firstUsable(backups []Backup) (Backup, error) {
	for _, b := range backups {
		isArchived := func(segmentSize int) bool { return b.end().LSN <= t.end(segmentSize) }
		if t.descendsFrom(b) && slices.ContainsFunc(b.segmentSizes(), isArchived) {
			return b, nil
		}
	}
	if t.descendsFrom(backups[0]) {
		return Backup{}, fmt.Errorf("the archive ends before the backup %s does", backups[0].Label)
	}
	return Backup{}, fmt.Errorf("timeline %d descends from no backup that fits; the newest one is on timeline %d, "+
		"which --timeline can name", t.number, backups[0].end().Timeline)
}
