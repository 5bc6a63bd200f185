package instance

import (
	"testing"

	"github.com/tanist-ha/tanist/internal/pg/sqlresult"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/session"
)

// Commits that wait for the only standby can use all ordinary connections until it has rewound.
//
//evidence:c12
func TestRewindFromAFullLeader(t *testing.T) {
	cfg := testConfig(t, needServer(t), "a")
	cfg.BootstrapUsers = []User{{Name: "client", Password: "client"}}
	a := newPrimary(t, cfg)
	b := standbyOf(t, a, "b")
	b.mustRun(postgres.Task{Kind: postgres.TaskPromote})
	b.mustRun(postgres.Task{Kind: postgres.TaskCheckpoint})
	a.sql("CREATE TABLE public.lost (n int)")
	a.mustRun(postgres.Task{Kind: postgres.TaskStop})

	client := session.Role{Username: "client", Password: "client"}.Conninfo("127.0.0.1", b.cfg.Port, "postgres")
	takeConnection := func() bool {
		conn, err := b.cfg.Connector.Connect(t.Context(), postgres.ConnectParams{Conninfo: client})
		if err == nil {
			t.Cleanup(func() { sqlresult.Close(conn) })
		} else if sqlresult.Code(err) != postgres.CodeTooManyConnections {
			t.Fatal(err)
		}
		return err == nil
	}
	b.eventually("only reserved connections to be left", func(postgres.Observation) bool {
		for takeConnection() {
		}
		return a.roles.RewindNeedsSuperuser(t.Context(), b.upstream())
	})
	conn, err := a.roles.OpenSource(t.Context(), b.upstream())
	if err != nil {
		t.Fatalf("logical slots could not be copied: %v", err)
	}
	sqlresult.Close(conn)

	a.mustRun(postgres.Task{Kind: postgres.TaskRewind, Upstream: b.upstream()})
	a.mustRun(postgres.Task{Kind: postgres.TaskStart, Upstream: b.upstream()})
	a.eventually("streaming on timeline 2", streamsOn(2))
	if got := a.sql("SELECT to_regclass('public.lost')"); got != "NULL" {
		t.Errorf("the table of the abandoned branch is %s", got)
	}
}
