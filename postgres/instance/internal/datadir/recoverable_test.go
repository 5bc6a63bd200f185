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

// PostgreSQL wrote this history at a second restore of a backup, to an earlier point.
func TestCopyAfterRestoreToEarlierPoint(t *testing.T) {
	d := &Dir{Path: t.TempDir()}
	mustWrite(t, d.HistoryPath(3), "1\t0/7000090\tlate\n\n2\t0/3000150\tearly\n")
	history, err := d.ReadHistory(3)
	if err != nil {
		t.Fatal(err)
	}
	c := &postgres.Control{Timeline: 3, WALSegmentSize: 16 << 20}
	noArchive, archive := func() bool { return false }, func() bool { return true }
	for _, tt := range []struct {
		at, file  string
		isRefused bool
	}{
		{"0/2000028", "000000010000000000000002", false},
		{"0/4000028", "000000030000000000000004", false},
		{"0/4000028", "000000010000000000000004", true}, // pg_rewind goes back to 0/7000090 only
		{"0/8000028", "000000020000000000000008", true},
	} {
		mustWrite(t, d.Path+"/backup_label",
			"START WAL LOCATION: "+tt.at+" (file "+tt.file+")\nCHECKPOINT LOCATION: "+tt.at+"\n")
		for check, err := range map[string]error{
			"start":  d.CheckTargetTimeline(c, noArchive),
			"backup": d.CheckBranch(c, 3, history),
			"rewind": d.CheckRewound(c, archive),
		} {
			if (err != nil) != tt.isRefused {
				t.Errorf("%s from %s: %v, want refused: %t", check, tt.file, err, tt.isRefused)
			}
		}
	}
}
