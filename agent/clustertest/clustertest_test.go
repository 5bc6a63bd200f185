package clustertest

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/tanist-ha/tanist/internal/testing/testcluster/procs"
	"github.com/tanist-ha/tanist/internal/testing/tier"
	"github.com/tanist-ha/tanist/postgres/pgtest"
)

// These tests run as an ordinary user. The one in examples/failover also runs as root.
func TestMain(m *testing.M) { pgtest.Main(m) }

func TestEachStepEndsWithAWritablePrimary(t *testing.T) {
	tier.NeedAll(t)
	var dir string
	t.Cleanup(func() { // after the cluster's own
		if _, err := os.Stat(dir); dir != "" && (err == nil || len(procs.Find(procs.InDir(dir))) > 0) {
			t.Errorf("files or processes are left in %s", dir)
		}
	})
	c := Start(t, Options{Config: `{"postgresql": {"parameters": {"max_connections": 77}}}`})
	dir = filepath.Dir(filepath.Dir(c.ConfigFile()))
	if got := query(t, c, "SHOW max_connections"); got != "77" {
		t.Errorf("max_connections is %s", got)
	}
	for i, step := range []func(testing.TB){c.Crash, c.Switchover, c.Rejoin, c.Crash} {
		old := c.Primary(t)
		step(t)
		query(t, c, "SELECT lo_create(0)::text")
		if isRejoin := i == 2; !isRejoin && c.Primary(t) == old {
			t.Errorf("%s is still the primary after step %d", old, i)
		}
	}
	if got := query(t, c, "SELECT count(*)::text FROM pg_largeobject_metadata"); got != "4" {
		t.Errorf("%s of 4 commits are left", got)
	}
}

func query(t *testing.T, c *Cluster, sql string) (result string) {
	t.Helper()
	conn, err := pgx.Connect(t.Context(), c.ConnString("postgres"))
	check(t, "connect", err)
	defer conn.Close(t.Context())
	check(t, sql, conn.QueryRow(t.Context(), sql).Scan(&result))
	return result
}
