package observe

import (
	"strings"

	"github.com/tanist-ha/tanist/postgres"
)

// restoreFails reports an error of restore_command with a file that the standby still needs.
func (d *diskFacts) restoreFails(f *postgres.SQLFacts) []postgres.Ailment {
	if d.restoreFile == "" || d.control == nil || f == nil || f.Replication() != "in archive recovery" {
		return nil
	}
	size := d.control.WALSegmentSize
	if strings.HasSuffix(d.restoreFile, ".history") {
		if d.restoreFile <= postgres.HistoryFileName(f.Timeline) {
			return nil
		}
	} else if _, start, err := postgres.ParseWALFileName(d.restoreFile, size); err != nil ||
		start+postgres.LSN(size) <= f.Replayed {
		return nil
	}
	return []postgres.Ailment{{Kind: postgres.RestoreFails, Cause: d.restoreError}}
}
