package instance

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/tanist-ha/tanist/postgres"
)

// TestStatisticsCannotBeWritten: as on a full disk, the collector of PostgreSQL 14 cannot write its
// file, and each query of the statistics times out. The other facts are still observed.
func TestStatisticsCannotBeWritten(t *testing.T) {
	n := newPrimary(t, testConfig(t, needServer(t), "a"))
	folder := filepath.Join(n.cfg.DataDir, "pg_stat_tmp")
	if err := os.Rename(folder, folder+".away"); err != nil {
		t.Fatal(err)
	}
	for range 3 { // the first query may have begun before the rename
		n.eventually("the server's facts", func(o postgres.Observation) bool { return o.SQL != nil })
	}
}
