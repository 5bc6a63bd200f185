package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
)

// SkippedMark is the content of the history file of a number that no server took. Barman rejects a
// file without an entry. This one's parent is 0, so it descends from no timeline.
const SkippedMark = skippedComment + "0\t0/0\tno parent\n"

// skippedComment is all that releases before 0.4.0 wrote.
const skippedComment = "# This timeline was never used: tanist skipped its number.\n"

// HistoryPath names the history file of a timeline.
func (d *Dir) HistoryPath(t postgres.Timeline) string {
	return filepath.Join(d.Path, "pg_wal", postgres.HistoryFileName(t))
}

// Target is the newest timeline with a history file in pg_wal. Numbers may be missing: of those in
// an archive, PostgreSQL keeps the last.
func (d *Dir) Target() postgres.Lineage {
	t := postgres.Timeline(1)
	if all := d.historyTimelines(); len(all) > 0 {
		t = all[len(all)-1]
	}
	h, _ := d.historyOf(t) // unreadable: then empty
	return postgres.Lineage{Timeline: t, History: h}
}

// ReserveTimeline ensures that the next promotion takes the number want. PostgreSQL takes the first
// number after its recovery timeline that has no history file (PostgreSQL source,
// findNewestTimeLine), so each number in between gets one. These files must stay after the
// promotion, because standbys request all of them.
func (d *Dir) ReserveTimeline(now, want postgres.Timeline) error {
	if want <= now {
		return fmt.Errorf("timeline %d cannot follow timeline %d", want, now)
	}
	if t := d.NewestUsedTimeline(); t >= want {
		return fmt.Errorf("timeline %d cannot be used: pg_wal already has a history of timeline %d", want, t)
	}
	if err := d.DropSkipped(); err != nil {
		return err
	}
	for t := now + 1; t < want; t++ {
		if exists, err := disk.Lookup(d.HistoryPath(t)); err != nil {
			return fmt.Errorf("skip timeline %d: %w", t, err)
		} else if exists {
			continue
		}
		if err := disk.Write(d.HistoryPath(t), []byte(SkippedMark), d.FileMode()); err != nil {
			return fmt.Errorf("skip timeline %d: %w", t, err)
		}
	}
	return nil
}

// CheckReached refuses to promote a server that targets a timeline which it has not reached: it
// fetched the history of a new leader, which died before sending its WAL. PostgreSQL (StartupXLOG,
// writeTimeLineHistory) would adopt that history, and append a switch that lies before the last
// one. The first result says why a restart is needed, before which DropBeyond has to run. Until
// then the files stay: the WAL of such a timeline may still arrive.
func (d *Dir) CheckReached(end postgres.LSN) (restartReason, err error) {
	beyond, err := d.historiesBeyond(end, 0)
	for t, begin := range beyond {
		restartReason = fmt.Errorf("its WAL ends at %s, and pg_wal has the history of timeline %d, "+
			"which begins at %s: the server must be restarted first", end, t, begin)
	}
	return restartReason, err
}

// DropBeyond removes the history files that CheckReached still objects to, so that a start targets
// the local WAL. No server may be running.
func (d *Dir) DropBeyond(end postgres.LSN, c *postgres.Control) error {
	beyond, err := d.historiesBeyond(end, max(c.Timeline, c.MinRecoveryTimeline))
	for t := range beyond {
		if err := d.Remove(filepath.Join("pg_wal", postgres.HistoryFileName(t))); err != nil {
			return fmt.Errorf("remove the history of timeline %d, which was not reached: %w", t, err)
		}
	}
	return err
}

// historiesBeyond returns the timelines in pg_wal that begin after end, and where. A server that
// streams may have passed end since it was observed. So a timeline counts as reached if it, or one
// that descends from it, has WAL here or is own.
func (d *Dir) historiesBeyond(end postgres.LSN, own postgres.Timeline) (map[postgres.Timeline]postgres.LSN, error) {
	reached, err := d.reachedTimelines()
	if err != nil {
		return nil, err
	}
	d.addAncestry(reached, own)
	beyond := map[postgres.Timeline]postgres.LSN{}
	for _, t := range d.historyTimelines() {
		if reached[t] {
			continue
		}
		raw, err := os.ReadFile(d.HistoryPath(t))
		if errors.Is(err, fs.ErrNotExist) || isSkippedMark(raw) {
			continue
		} else if err != nil {
			return nil, fmt.Errorf("read the history of timeline %d: %w", t, err)
		}
		// PostgreSQL rejects a malformed history itself.
		if h, err := postgres.ParseHistory(string(raw)); err == nil && len(h) > 0 && h[len(h)-1].LSN > end {
			beyond[t] = h[len(h)-1].LSN
		}
	}
	return beyond, nil
}

// addAncestry adds a timeline and its ancestors to a set.
func (d *Dir) addAncestry(set map[postgres.Timeline]bool, t postgres.Timeline) {
	set[t] = true
	history, _ := d.historyOf(t) // PostgreSQL reports an unreadable one itself
	for _, sw := range history {
		set[sw.Parent] = true
	}
}

// smallestSegment is the size of WAL segments whose names include those of all larger sizes.
const smallestSegment = 1 << 20

// reachedTimelines returns the timelines that have a file in pg_wal, and their ancestors.
func (d *Dir) reachedTimelines() (map[postgres.Timeline]bool, error) {
	entries, err := os.ReadDir(filepath.Join(d.Path, "pg_wal"))
	if err != nil {
		return nil, fmt.Errorf("look for the timelines that have WAL: %w", err)
	}
	reached := map[postgres.Timeline]bool{}
	for _, e := range entries {
		if t, _, err := postgres.ParseWALFileName(e.Name(), smallestSegment); err == nil && !reached[t] {
			d.addAncestry(reached, t)
		}
	}
	return reached, nil
}

// DropUnreached runs before a standby starts. It removes the history files of upcoming timelines
// that have no WAL in pg_wal. PostgreSQL would target them, and read each segment from the newest
// timeline that has it (PostgreSQL source, XLogFileReadAnyTLI). If the segment after a switch is
// missing, it replays the previous timeline's file, including records beyond the switch that the
// new leader never had, and then receives the leader's WAL from there. Without those files it asks
// its upstream, and reports that the timelines "forked off" if they did.
func (d *Dir) DropUnreached(c *postgres.Control) error {
	reached := max(c.Timeline, c.MinRecoveryTimeline)
	target, err := d.newestAfter(reached)
	if err != nil {
		return err
	}
	if own, err := d.branchBesides(c, target); err != nil {
		return fmt.Errorf("find the timeline on which the WAL ends: %w", err)
	} else if own != 0 {
		if err := d.dropHistories(own+1, target); err != nil {
			return err
		}
		target = own
	}
	history, ok := d.historyOf(target)
	if !ok || target == reached {
		return nil
	}
	entries, err := os.ReadDir(filepath.Join(d.Path, "pg_wal"))
	if err != nil {
		return fmt.Errorf("look for WAL after the last timeline switch: %w", err)
	}
	size := postgres.LSN(c.WALSegmentSize)
	for _, sw := range history {
		if sw.Parent < reached {
			continue
		}
		here := slices.ContainsFunc(entries, func(e os.DirEntry) bool {
			t, l, err := postgres.ParseWALFileName(e.Name(), c.WALSegmentSize)
			_, passed := history.SwitchPoint(t)
			return err == nil && t > sw.Parent && (passed || t == target) && l == sw.LSN/size*size
		})
		if !here {
			return d.dropHistories(sw.Parent+1, target)
		}
	}
	return nil
}

// branchBesides returns the timeline on which the WAL in pg_wal ends, if pg_control does not know
// it yet and target does not descend from it, and else 0. PostgreSQL would start with target and
// ignore that WAL, although the member has reported it to elections and rollbacks. A timeline
// without a record does not count: an interrupted promotion leaves one. Neither do missing or
// malformed files, from which the member has reported no position either.
func (d *Dir) branchBesides(c *postgres.Control, target postgres.Timeline) (postgres.Timeline, error) {
	reached := max(c.Timeline, c.MinRecoveryTimeline)
	if target <= reached+1 {
		return 0, nil
	}
	end, err := d.Stored(c)
	if err != nil || end.Timeline <= reached || end.Timeline >= target {
		return 0, disk.AccessFailure(err)
	}
	path, err := d.ReadHistory(target)
	if _, isOnPath := path.SwitchPoint(end.Timeline); err != nil || isOnPath {
		return 0, disk.AccessFailure(err)
	}
	own, err := d.ReadHistory(end.Timeline)
	if err != nil || len(own) == 0 || end.LSN <= own[len(own)-1].LSN {
		return 0, disk.AccessFailure(err)
	}
	return end.Timeline, nil
}

// dropHistories removes the history files of a range of timelines. The lowest goes first: if the
// agent is killed in between, PostgreSQL does not find the others (see newestAfter).
func (d *Dir) dropHistories(from, to postgres.Timeline) error {
	var errs []error
	for t := from; t <= to; t++ {
		errs = append(errs, d.Remove(filepath.Join("pg_wal", postgres.HistoryFileName(t))))
	}
	d.Log.Info("removed the history files of timelines that have no WAL here", "from", from, "to", to)
	return errors.Join(errs...)
}

// ConfirmTimeline checks after a promotion that it took the number want.
func (d *Dir) ConfirmTimeline(want postgres.Timeline) error {
	if !disk.SurelyExists(d.HistoryPath(want)) {
		return fmt.Errorf("the promotion did not use the requested timeline %d "+
			"(hint: does the archive of restore_command hold a newer timeline?)", want)
	}
	return nil
}

// DropSkipped removes the files of skipped numbers that no real timeline has followed: with them
// PostgreSQL would take the last of them for the newest timeline, and refuse to start a standby
// that is not on it.
func (d *Dir) DropSkipped() error {
	_, skipped := d.newestHistories()
	var errs []error
	for _, t := range skipped {
		errs = append(errs, os.Remove(d.HistoryPath(t)))
	}
	return errors.Join(errs...)
}

// NewestUsedTimeline is the newest timeline with a history file in pg_wal that was not skipped.
func (d *Dir) NewestUsedTimeline() postgres.Timeline {
	used, _ := d.newestHistories()
	return used
}

// newestHistories returns the newest timeline that was used, and the skipped numbers after it. It
// reads no older file: each history repeats all earlier ones, so those of 2,000 timelines fill
// 100 MB, and clients are waiting during a promotion.
func (d *Dir) newestHistories() (used postgres.Timeline, skipped []postgres.Timeline) {
	for _, t := range slices.Backward(d.historyTimelines()) {
		switch raw, err := os.ReadFile(d.HistoryPath(t)); {
		case errors.Is(err, fs.ErrNotExist):
		case isSkippedMark(raw):
			skipped = append(skipped, t)
		default: // an unreadable file counts as used
			return t, skipped
		}
	}
	return 1, skipped
}

func isSkippedMark(history []byte) bool {
	return string(history) == SkippedMark || string(history) == skippedComment
}

// historyTimelines lists the timelines that have a history file in pg_wal, in ascending order.
func (d *Dir) historyTimelines() (found []postgres.Timeline) {
	entries, _ := os.ReadDir(filepath.Join(d.Path, "pg_wal"))
	for _, e := range entries {
		digits, ok := strings.CutSuffix(e.Name(), ".history")
		if n, err := strconv.ParseUint(digits, 16, 32); ok && err == nil && len(digits) == 8 && n > 1 {
			found = append(found, postgres.Timeline(n))
		}
	}
	slices.Sort(found)
	return found
}
