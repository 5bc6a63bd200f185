package conf

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/pgtest"
)

func TestOverriddenByAlterSystem(t *testing.T) {
	cf := newTestFiles(t, 15)
	cf.Data.Programs.Dir = pgtest.BinDir(t)
	cf.usableSettings(postgres.Settings{Parameters: map[string]string{"work_mem": "8MB", "temp_buffers": "9MB"}})
	const altered = "# Do not edit\nwork_mem = '5MB'\ntemp_buffers = '9MB'\nlock_timeout = '1h'\n"
	if err := os.WriteFile(filepath.Join(cf.Data.Path, "postgresql.auto.conf"), []byte(altered), 0o600); err != nil {
		t.Fatal(err)
	}
	if got := cf.Overridden(); len(got) != 1 || !strings.Contains(got[0], "work_mem is overridden") {
		t.Errorf("got %q, want one message about work_mem", got)
	}
}
