package datadir

import (
	"testing"

	"github.com/tanist-ha/tanist/postgres"
)

// pg_rewind leaves the target's own file of the segment with the fork. It is no substitute for the
// file that the source has recycled.
func TestRewoundWithoutTheFork(t *testing.T) {
	for _, fork := range []string{"0/3000000", "0/3000100"} {
		d := &Dir{Path: t.TempDir()}
		mustWrite(t, d.Path+"/backup_label",
			"START WAL LOCATION: 0/2000028 (file 000000010000000000000002)\nCHECKPOINT LOCATION: 0/2000060\n")
		mustWrite(t, d.HistoryPath(2), "1\t"+fork+"\tno recovery target specified\n")
		for _, name := range []string{
			"000000010000000000000002", "000000010000000000000003", "000000020000000000000004",
		} {
			mustWrite(t, d.Path+"/pg_wal/"+name, "")
		}
		c, noArchive := &postgres.Control{Timeline: 2, WALSegmentSize: 16 << 20}, func() bool { return false }
		if d.CheckRewound(c, noArchive) == nil {
			t.Errorf("fork at %s: the abandoned branch would be replayed", fork)
		}
		mustWrite(t, d.Path+"/pg_wal/000000020000000000000003", "")
		if err := d.CheckRewound(c, noArchive); err != nil {
			t.Errorf("fork at %s: %v", fork, err)
		}
	}
}
