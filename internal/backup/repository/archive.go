package repository

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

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

// archive is listed, and not probed, because timeline numbers have gaps.
type archive map[postgres.Timeline]timeline

var (
	segmentFolder = regexp.MustCompile(`^[0-9A-F]{16}$`)
	segmentFile   = regexp.MustCompile(`^([0-9A-F]{24})-`)
)

// listing has the entries of a directory, by name.
type listing map[string]struct{ Time int64 }

func (s Stanza) list(ctx context.Context, repo, path string) (files listing, err error) {
	out, err := s.Run(ctx, "repo-ls", repo, "--output=json", path)
	if err == nil {
		err = json.Unmarshal(out, &files)
	}
	if err != nil {
		return nil, fmt.Errorf("list %s: %w", path, err)
	}
	return files, nil
}

// readArchive adds the timelines of db to a. It lists only the last directory of each.
func (s Stanza) readArchive(ctx context.Context, a archive, stanza string, db database) error {
	repo, path := fmt.Sprint("--repo=", db.Repo), fmt.Sprintf("archive/%s/%s-%d", stanza, db.Version, db.ID)
	top, err := s.list(ctx, repo, path)
	if err != nil {
		return err
	}
	for _, name := range slices.Backward(slices.Sorted(maps.Keys(top))) { // a history comes after its WAL
		t := a[timelineOf(name)]
		switch t.number = timelineOf(name); {
		case t.number == 0:
			continue
		case segmentFolder.MatchString(name) && (t.last < name || strings.HasPrefix(t.last, name)):
			files, err := s.list(ctx, repo, path+"/"+name)
			if err != nil {
				return err
			}
			t.noteSegments(files)
		case name == postgres.HistoryFileName(t.number) && t.last != "":
			text, err := s.Run(ctx, "repo-get", repo, path+"/"+name)
			if err != nil {
				return fmt.Errorf("read %s: %w", name, err)
			}
			t.history, _ = postgres.ParseHistory(string(text)) // a skipped number has none
			t.began = time.Unix(top[name].Time, 0)
		}
		a[t.number] = t
	}
	return nil
}

func (t *timeline) noteSegments(files listing) {
	for name, file := range files {
		if m := segmentFile.FindStringSubmatch(name); m != nil && m[1] > t.last {
			t.last, t.written = m[1], time.Unix(file.Time, 0)
		}
	}
}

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
func (a archive) candidates(backups []Backup) (found []timeline) {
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
func (a archive) inUseSince(b Backup) time.Time {
	if began := a[b.end().Timeline].began; !began.IsZero() && began.Before(b.Ended()) {
		return began
	}
	return b.Ended()
}

// latest is the timeline that was written last.
func (a archive) latest() (latest timeline) {
	for _, number := range slices.Sorted(maps.Keys(a)) {
		if !a[number].written.Before(latest.written) {
			latest = a[number]
		}
	}
	return latest
}
