package instance

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/postgres"
)

// TestFailingSessionsAreObserved: only a defect of the server counts, and the agent's open session
// does not hide it.
//
//evidence:c12
func TestFailingSessionsAreObserved(t *testing.T) {
	cfg := testConfig(t, needServer(t), "a")
	cfg.Settings.Parameters["log_connections"] = "on"
	n := newPrimary(t, cfg)
	admits := func(o postgres.Observation) bool { return o.LoginAge > 0 && len(o.Ails) == 0 }
	n.eventually("a login", admits)

	logins := func() int {
		log, err := os.ReadFile(n.cfg.LogFile)
		if err != nil {
			t.Fatal(err)
		}
		return strings.Count(string(log), "connection authorized")
	}
	before := logins()
	for range 50 {
		n.observe()
	}
	if more := logins() - before; before == 0 || more > 2 {
		t.Errorf("%d logins, and %d more for 50 observations", before, more)
	}

	// Only a new session reads this file.
	file := filepath.Join(n.cfg.DataDir, "global", "pg_filenode.map")
	rename := func(from, to string) {
		if err := os.Rename(from, to); err != nil {
			t.Fatal(err)
		}
	}
	rename(file, file+".away")
	_, err := n.trySQL("SELECT 1")
	wantError(t, err, "pg_filenode.map")
	// A probe that began before the change may still succeed.
	isRefused := func(o postgres.Observation) bool { return o.LoginAge == 0 }
	n.eventually("a failed login", isRefused)
	if o := n.observe(); o.SQL == nil || o.LoginAge != 0 || len(o.Ails) != 1 ||
		o.Ails[0].Kind != postgres.SessionsFail || !strings.Contains(o.Ails[0].Cause, "pg_filenode.map") {
		t.Errorf("while new sessions fail: %+v", o)
	}
	rename(file+".away", file)
	n.eventually("the probe's login", admits)

	n.sql("ALTER ROLE postgres NOLOGIN")
	_, err = n.trySQL("SELECT 1")
	wantError(t, err, "not permitted to log in")
	n.eventually("a refused login", isRefused)
	if o := n.observe(); o.LoginAge != 0 || len(o.Ails) != 0 || o.LockedOut == "" {
		t.Errorf("while only the agent is refused: %+v", o)
	}
}

// TestDeletedDatabaseIsADefect: PostgreSQL reports it with the code of a wrong name or setting.
func TestDeletedDatabaseIsADefect(t *testing.T) {
	binDir := needServer(t)
	for _, deleted := range []string{"", "PG_VERSION"} {
		n := newPrimary(t, testConfig(t, binDir, "a"))
		oid := n.sql("SELECT oid FROM pg_database WHERE datname = current_database()")
		must(t, os.RemoveAll(filepath.Join(n.cfg.DataDir, "base", oid, deleted)))
		n.eventually("sessions-fail", func(o postgres.Observation) bool {
			return len(o.Ails) > 0 && o.Ails[0].Kind == postgres.SessionsFail
		})
	}
}
