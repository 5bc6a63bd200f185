package archive

import (
	"context"
	"time"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
	"github.com/tanist-ha/tanist/postgres/instance/internal/proc"
)

// A missing segment is a gap only if the archive has older WAL. If archiving was turned on later,
// no base backup needs that segment. An archive cannot be listed, so older segments are sampled.

// sampleGrowth makes each step between samples an eighth of the distance covered. About a hundred
// samples cover a million segments, and find any run of archived ones that is at least an eighth as
// long as the gap after it.
const sampleGrowth = 8

// isGap reports whether the archive still lacks a segment from before the timeline own, although it
// has older ones. If that cannot be determined, it is a gap. isGap first waits for the archive to
// accept files: until then no answer means anything, and the failing archiver is reported.
func (a *Archiver) isGap(ctx context.Context, own postgres.Lineage, missing string) bool {
	history := postgres.HistoryFileName(own.Timeline)
	poll := proc.Backoff{Next: 100 * time.Millisecond, Limit: maxRetryInterval}
	for disk.MayExist(statusPath(a.walFolder(), history) + ".ready") {
		if !poll.Wait(ctx, nil) {
			return true
		}
	}
	control, err := a.Data.ReadControl(ctx)
	if err != nil {
		return true
	}
	s := &survey{Archiver: a, own: own, segmentSize: control.WALSegmentSize}
	if s.ask(ctx, missing, nil) {
		return false
	}
	// The history shows that the archive answers, before and after the samples.
	if !s.ask(ctx, history, nil) || s.mayHaveOlder(ctx, missing) || !s.ask(ctx, history, nil) {
		return true
	}
	a.Log.Info("the archive has no WAL up to this segment: archiving was probably turned on later", "file", missing)
	return false
}

// mayHaveOlder samples the segments before the named one.
func (s *survey) mayHaveOlder(ctx context.Context, name string) bool {
	_, start, err := postgres.ParseWALFileName(name, s.segmentSize)
	size := postgres.LSN(s.segmentSize)
	for back := postgres.LSN(1); err == nil && back < start/size; back += 1 + back/sampleGrowth {
		last := start - (back-1)*size - 1
		if name, err = postgres.WALFileName(s.timelineOf(last), last, s.segmentSize); err == nil &&
			s.ask(ctx, name, nil) {
			return true
		}
	}
	return err != nil
}
