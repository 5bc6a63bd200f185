package datadir

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"os"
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
//
// A standby that answers no query counts as waiting at that switch, with all the locks that it held
// there. That is ruled out if pg_control shows the new timeline, if the agent has started the
// standby with that timeline's WAL, or if that WAL has passed the missing page.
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

// DroppedRecord returns where the newest timeline begins, if the previous one has the first bytes
// of a record there, and that record would have ended in the same segment. Once the new WAL has
// reached until, no standby waits for the rest. The results are 0 if there is no such record.
func (d *Dir) DroppedRecord() (at, until postgres.LSN, err error) {
	target, size := d.Target(), postgres.LSN(d.WALSegmentSize())
	if len(target.History) == 0 || size == 0 {
		return 0, 0, nil
	}
	at = target.History[len(target.History)-1].LSN
	s := SplitRecord{At: postgres.Position{LSN: at}, segmentSize: int(size)}
	path := d.segmentOf(s, timelineAt(target.Timeline, target.History, at-1))
	old, err := os.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		old, err = os.Open(path + ".partial") // the promotion renames it for the archive
	}
	if errors.Is(err, fs.ErrNotExist) { // the promotion removes a segment that begins at the switch
		return 0, 0, nil
	} else if err != nil {
		return 0, 0, err
	}
	defer old.Close()
	start, field := max(at%size, walLongHeader), make([]byte, 4)
	if start%walPageSize == 0 {
		start += walShortHeader
	}
	if _, err := old.ReadAt(field, int64(start)); err != nil {
		return 0, 0, err
	}
	length := postgres.LSN(binary.NativeEndian.Uint32(field))
	pages := (start%walPageSize+length)/(walPageSize-walShortHeader) + 1
	if until = start - start%walPageSize + pages*walPageSize; length < walRecordHeader || until > size {
		return 0, 0, nil
	}
	return at, at - at%size + until, nil
}
