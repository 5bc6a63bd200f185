//go:build linux

package setups

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
)

// Sizes with PostgreSQL's default of 16 MB for a WAL segment.
const (
	segmentBits    = 24
	segmentsPerLog = 1 << (32 - segmentBits)
)

// checkArchive requires each file that a recovery needs, from the first segment to the one that is
// switched after each operation. pattern turns a file's name into a glob below the archive's
// folder.
func (s *Setup) checkArchive(pattern func(name string) string) {
	var needed []string
	s.eachOperation(nil, func(ctx context.Context) error {
		return s.Await(ctx, "the primary to end its WAL segment", func(ctx context.Context) (err error) {
			needed, err = s.Primary().filesToRecover(ctx)
			return err
		})
	})
	s.check(Healed, "the archive to have no hole", func(context.Context) error {
		for _, name := range needed {
			found, _ := filepath.Glob(filepath.Join(s.ArchiveDir(), pattern(name))) // it is well formed
			if len(found) == 0 {
				return fmt.Errorf("%s is missing", name)
			}
		}
		return nil
	})
	// A former leader is restarted to put its unarchived files aside (follow.archive).
	s.allowRestarts(func(m *Member) int {
		if m == s.Turn.LostHost {
			return 1
		}
		return 0
	})
}

// filesToRecover ends the current segment, and lists the files that lead to it.
func (m *Member) filesToRecover(ctx context.Context) ([]string, error) {
	last, err := m.QueryValue(ctx, "select pg_walfile_name(pg_switch_wal() - 1)")
	if err != nil {
		return nil, err
	}
	history, err := m.QueryValue(ctx,
		"select coalesce(pg_read_file('pg_wal/%s.history', 0, 1000000, true), '')", last[:8])
	if err != nil {
		return nil, err
	}
	return filesUpTo(last, history)
}

// filesUpTo lists the history files and the segments up to last, by the history of its timeline.
func filesUpTo(last, history string) ([]string, error) {
	var timeline, log, segment uint64
	if _, err := fmt.Sscanf(last, "%8X%8X%8X", &timeline, &log, &segment); err != nil {
		return nil, fmt.Errorf("read the name %q: %w", last, err)
	}
	var names []string
	next := uint64(1)
	add := func(timeline, end uint64) { // a segment in which a timeline ends is read from the next one
		if timeline > 1 {
			names = append(names, fmt.Sprintf("%08X.history", timeline))
		}
		for ; next < end; next++ {
			names = append(names, fmt.Sprintf("%08X%08X%08X", timeline, next/segmentsPerLog, next%segmentsPerLog))
		}
	}
	for line := range strings.Lines(history) {
		if strings.TrimSpace(line) == "" {
			continue
		}
		var ended, high, low uint64
		if _, err := fmt.Sscanf(line, "%d\t%X/%X", &ended, &high, &low); err != nil {
			return nil, fmt.Errorf("read the history line %q: %w", line, err)
		}
		add(ended, (high<<32|low)>>segmentBits)
	}
	add(timeline, log*segmentsPerLog+segment+1)
	return names, nil
}
