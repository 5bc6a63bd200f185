package datadir

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/tanist-ha/tanist/postgres"
)

// Backlog is what pg_wal shows of the WAL between a standby's replay and receive positions.
type Backlog struct {
	// Timeline is that of the backlog, or of the replayed WAL if the backlog is missing.
	Timeline  postgres.Timeline
	IsMissing bool
	// BeginsTimeline means that its first record is the first of Timeline.
	BeginsTimeline bool
}

// CheckBacklog compares a receive position beyond the replay with the files. PostgreSQL sets that
// position to where it asks a new timeline's stream to begin, before any WAL arrives (PostgreSQL
// source, RequestXLogStreaming). Until it asks, the position is that of the timeline before.
func (d *Dir) CheckBacklog(replayed postgres.LSN, received postgres.Position) (Backlog, error) {
	dir := filepath.Join(d.Path, "pg_wal")
	entries, err := os.ReadDir(dir)
	if err != nil {
		return Backlog{}, fmt.Errorf("list the WAL: %w", err)
	}
	b, size, target := Backlog{Timeline: received.Timeline}, segmentSizeOf(entries), d.Target()
	// newestWith returns the newest timeline up to limit that has the segment of a position, or 0.
	newestWith := func(l postgres.LSN, limit postgres.Timeline) postgres.Timeline {
		for _, e := range slices.Backward(entries) {
			t, at, err := postgres.ParseWALFileName(e.Name(), size)
			if err == nil && t <= limit && at <= l && l < at+postgres.LSN(size) {
				return t
			}
		}
		return 0
	}
	next := timelineAt(target.Timeline, target.History, replayed)
	if next != timelineAt(target.Timeline, target.History, replayed-1) && newestWith(replayed, next) == next {
		r := &walReader{dir: dir, timeline: next, segmentSize: size}
		defer r.close()
		if _, err := r.record(replayed); err == nil {
			b.Timeline, b.BeginsTimeline = next, true
		} else if !errors.Is(err, errNoRecord) {
			return Backlog{}, fmt.Errorf("read the first record of timeline %d: %w", next, err)
		}
	}
	t := b.Timeline
	b.IsMissing = newestWith(replayed, t) != t || newestWith(received.LSN-1, t) != t
	if last := newestWith(replayed-1, t); b.IsMissing && !b.BeginsTimeline && last != 0 {
		b.Timeline = last
	}
	return b, nil
}
