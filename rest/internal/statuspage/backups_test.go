package statuspage

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/finding"
)

func TestPageShowsWhatCanBeRestored(t *testing.T) {
	f, at := three(), time.Date(2027, 1, 3, 1, 4, 10, 0, time.UTC)
	f.Cluster.Initialize = &dcs.Initialize{SystemID: "7"}
	f.Cluster.Backups = &dcs.Backups{
		Data: "7", RestorableFrom: at,
		Full: dcs.BackupJob{Next: at.AddDate(0, 0, 7)}, Incremental: dcs.BackupJob{Next: at.AddDate(0, 0, 1)},
	}
	check := func(want string) {
		t.Helper()
		if got := fmt.Sprint(f.report().Modes); !strings.Contains(got, want) {
			t.Errorf("got %s, want %s", got, want)
		}
	}
	check("restorable from Sun 2027-01-03 01:05 UTC, if the archive has no gap")
	check("next backup at Mon 2027-01-04 01:04 UTC")
	f.finds("n1", finding.ArchiveFails, finding.Warning, "the archiver fails")
	check("but the archive may be incomplete")
}
