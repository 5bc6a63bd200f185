package pgbackrest

import (
	"testing"

	"github.com/tanist-ha/tanist/postgres"
)

func TestSegmentSizeFromTheEndOfABackup(t *testing.T) {
	for stop, name := range map[string]string{
		"1/8000100": "000000010000000100000002",
		"1/C000000": "000000010000000100000002", // pg_walfile_name gives the segment that ends there
		"1/3000100": "000000010000000100000000",
	} {
		var b Backup
		b.LSN.Start, b.Archive.Start, b.LSN.Stop, b.Archive.Stop = "1/28", "000000010000000100000000", stop, name
		if got := b.segmentSize(); got != 64<<20 {
			t.Errorf("%s: got %d", stop, got)
		}
	}
}

// The first segment of each 4 GB has the same name with all sizes.
func TestBackupInASegmentThatFitsAllSizes(t *testing.T) {
	begin := func(megabytes int) *fakeRepository {
		f, first := newRepository(t), 4096/megabytes
		f.size = megabytes << 20
		return f.backUp(1, first).archive(1, first, first+3)
	}
	for name, c := range map[string]struct {
		source   *fakeRepository
		timeline postgres.Timeline
		end, gap string
	}{
		"the usual size":         {begin(16), 1, "1/4000000", ""},
		"5 GB of WAL":            {begin(64).archive(1, 68, 143), 1, "2/40000000", ""},
		"smaller segments":       {begin(4).archive(1, 1028, 2050), 1, "2/C00000", ""},
		"a failover":             {begin(64).promote(2, "1 1/10000100").archive(2, 68, 69), 2, "1/18000000", ""},
		"a gap":                  {begin(16).archive(1, 262, 263), 1, "1/4000000", segment(1, 260)},
		"a gap to the next 4 GB": {begin(16).archive(1, 513, 514), 1, "1/4000000", segment(1, 260)},
		"a gap in larger segments": {
			begin(64).archive(1, 68, 111).archive(1, 113, 143), 1, "1/C0000000", "000000010000000100000030 is",
		},
		"a gap before a failover": {
			begin(16).promote(2, "1 1/5000100").archive(2, 261, 262), 2, "1/4000000", segment(1, 260),
		},
	} {
		s, err := c.source.stanza().Survey(t.Context(), Query{})
		if err != nil || s.End.LSN.String() != c.end || !s.IsEndGuessed {
			t.Errorf("%s: got %s (guessed: %v), %v; want %s", name, s.End.LSN, s.IsEndGuessed, err, c.end)
		}
		checkTexts(t, name, s.Warnings, c.gap)
		checkTexts(t, name, c.source.window(c.timeline, "").Gaps, c.gap)
	}
}

func TestSegmentSizeFromAnotherBackup(t *testing.T) {
	f := newRepository(t)
	f.size = 64 << 20
	s, err := f.backUp(1, 62).backUp(1, 64).archive(1, 62, 67).stanza().Survey(t.Context(), Query{})
	if err != nil || s.End.LSN.String() != "1/10000000" || s.IsEndGuessed {
		t.Errorf("got %+v, %v", s, err)
	}
}
