package datadir

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
)

// A lost primary may have sent only the first pages of its last record. The next timeline then
// begins where that record does. A standby that waits for the rest asks for the timeline of the
// record's start, but from the segment of the missing page (PostgreSQL source,
// WaitForWALToBecomeAvailable). If that is a later segment, it skips the start of the new timeline,
// also after a restart (safety 3.15).

// SplitRecord is an unfinished record at a timeline switch that goes on in the next segment.
type SplitRecord struct {
	At          postgres.Position // on the timeline that has ended
	Next        postgres.Timeline // the timeline that begins there
	segmentSize int
}

// FindSplitRecord returns the SplitRecord that would keep a standby from following up, or nil.
func (d *Dir) FindSplitRecord(c *postgres.Control, up postgres.Lineage) (*SplitRecord, error) {
	history, _ := d.historyOf(c.Timeline) // unreadable: then unknown
	own, _, isKnown := postgres.StandingOf(postgres.Observation{Control: c, History: history})
	up.InRecovery = false // the switches that a standby has passed are final too
	if !isKnown || postgres.Diverged(own, up).Divergence != postgres.DivergenceNone {
		return nil, nil
	}
	for _, sw := range up.History {
		s := SplitRecord{
			At:   postgres.Position{Timeline: sw.Parent, LSN: sw.LSN},
			Next: timelineAt(up.Timeline, up.History, sw.LSN), segmentSize: c.WALSegmentSize,
		}
		if sw.Parent < own.Position.Timeline || disk.SurelyExists(d.segmentOf(s, s.Next)) {
			continue
		}
		if isSplit, err := d.endsWith(s); err != nil {
			return nil, fmt.Errorf("read the WAL at %s: %w", s.At, err)
		} else if isSplit {
			return &s, nil
		}
	}
	return nil, nil
}

// endsWith reports whether valid records lead up to s, and s fills the rest of its segment.
func (d *Dir) endsWith(s SplitRecord) (bool, error) {
	r := &walReader{dir: filepath.Join(d.Path, "pg_wal"), timeline: s.At.Timeline, segmentSize: s.segmentSize}
	defer r.close()
	if _, err := r.record(s.At.LSN); err == nil {
		return false, nil
	}
	boundary := r.segmentEnd(s.At.LSN)
	end, err := r.endInPage(boundary - walPageSize)
	if err == nil && end == boundary {
		// The next segment need not be readable: the new timeline has no part of this record.
		if end, err = r.lastRecordEnd(boundary, maxRecordSearch+boundary-s.At.LSN); end == s.At.LSN {
			return true, nil
		}
	}
	if errors.Is(err, errNoRecord) {
		return false, nil
	}
	return false, err
}

// segmentOf is the path of a timeline's segment in which s begins.
func (d *Dir) segmentOf(s SplitRecord, t postgres.Timeline) string {
	name, _ := postgres.WALFileName(t, s.At.LSN, s.segmentSize) // the size comes from pg_control
	return filepath.Join(d.Path, "pg_wal", name)
}

// BeginTimeline creates the first segment of s.Next as its promotion did: the old segment up to the
// switch, and then zeros. PostgreSQL prefers it to the old one, even to that in the archive, and so
// never sees the record. No server may be running, and pg_wal must have the history of s.Next.
func (d *Dir) BeginTimeline(s SplitRecord) error {
	history, err := d.ReadHistory(s.Next)
	if err != nil {
		return err
	}
	if point, _ := history.SwitchPoint(s.At.Timeline); point != s.At.LSN {
		return fmt.Errorf("pg_wal has the history of another timeline %d", s.Next)
	}
	old, err := os.Open(d.segmentOf(s, s.At.Timeline))
	if err != nil {
		return err
	}
	defer old.Close()
	shared := int64(s.At.LSN % postgres.LSN(s.segmentSize))
	content := io.LimitReader(io.MultiReader(io.LimitReader(old, shared), zeros{}), int64(s.segmentSize))
	return d.installSegment(d.segmentOf(s, s.Next), content)
}

// zeros reads as zero bytes without end.
type zeros struct{}

func (zeros) Read(p []byte) (int, error) {
	clear(p)
	return len(p), nil
}
