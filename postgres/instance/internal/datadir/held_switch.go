package datadir

import (
	"errors"
	"fmt"
	"path/filepath"

	"github.com/tanist-ha/tanist/postgres"
)

// A standby that waits for the rest of an unfinished record receives the next timeline, but replays
// none of it until that WAL has passed the missing page (safety 3.15). This file tells from pg_wal
// whether that is possible. pg_control alone would not do: it shows a new timeline only when the
// standby has written a page that was changed there, which can take minutes.

// NoteStandbyStart is called before a standby starts. That recovery prefers the segments of the
// newest timeline, and so never sees an unfinished record before it.
func (d *Dir) NoteStandbyStart(c *postgres.Control) {
	stored, _ := d.Stored(c) // unknown: then no switch is ruled out
	d.startTimeline.Store(uint32(stored.Timeline))
}

// HeldSwitch returns the timeline switch at which an unfinished record may hold up the replay of
// the running standby, although it has WAL beyond. It returns 0 if there is none.
func (d *Dir) HeldSwitch(c *postgres.Control) (postgres.LSN, error) {
	passed := max(c.Timeline, c.MinRecoveryTimeline, postgres.Timeline(d.startTimeline.Load()))
	if d.Target().Timeline <= passed {
		return 0, nil
	}
	stored, err := d.Stored(c)
	if err != nil || stored.Timeline <= passed {
		return 0, err
	}
	h, err := d.ReadHistory(stored.Timeline)
	if err != nil || len(h) == 0 {
		return 0, err
	}
	segments, err := d.segmentsFrom(c.Checkpoint, c.WALSegmentSize)
	if err != nil {
		return 0, err
	}
	at := h[len(h)-1].LSN
	old := timelineAt(stored.Timeline, h, at-1)
	r := &walReader{dir: filepath.Join(d.Path, "pg_wal"), timeline: old, segmentSize: c.WALSegmentSize}
	defer r.close()
	oldEnd, err := r.storedEnd(segments[old])
	if err != nil && !errors.Is(err, errNoRecord) {
		return 0, fmt.Errorf("find the end of the WAL of timeline %d: %w", old, err)
	}
	if oldEnd <= at || stored.LSN <= at || stored.LSN > oldEnd+walPageSize {
		return 0, nil
	}
	return at, nil
}
