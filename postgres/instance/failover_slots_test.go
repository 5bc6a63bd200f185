package instance

import (
	"testing"

	"github.com/tanist-ha/tanist/internal/pg/sqlresult"
	"github.com/tanist-ha/tanist/postgres"
)

// The rules close a former primary by this fact, also when its agent has never seen it run.
//
//evidence:consumers
func TestFailoverSlotsAreObserved(t *testing.T) {
	cfg := testConfig(t, needServer(t), "a")
	cfg.Settings.Controlled["wal_level"] = "logical"
	a := newPrimary(t, cfg)
	a.sql("SELECT pg_create_physical_replication_slot('member', true)::text")
	a.sql("SELECT pg_create_logical_replication_slot('plain', 'test_decoding', false, true)::text")
	if a.observe().FailoverSlots {
		t.Error("slots without the flag count as failover slots")
	}
	if a.data.Major() < 17 {
		return
	}
	a.sql("SELECT pg_create_logical_replication_slot('cdc', 'test_decoding', false, false, true)::text")
	consumer := a.roles.Superuser.Conninfo("127.0.0.1", cfg.Port, "postgres")
	consumer["replication"] = "database"
	logIn := func() error {
		conn, err := cfg.Connector.Connect(t.Context(), postgres.ConnectParams{Conninfo: consumer})
		if err == nil {
			sqlresult.Close(conn)
		}
		return err
	}
	if err := logIn(); err != nil {
		t.Fatalf("a consumer at the primary: %v", err)
	}
	a.mustRun(postgres.Task{Kind: postgres.TaskStop})
	if !a.observe().FailoverSlots {
		t.Error("the failover slot of a stopped primary is not seen")
	}

	a.mustRun(postgres.Task{Kind: postgres.TaskStart, Closed: true})
	if o := a.observe(); !o.Held || !o.FailoverSlots {
		t.Errorf("the closed standby is held: %t, has failover slots: %t", o.Held, o.FailoverSlots)
	}
	if err := logIn(); sqlresult.Code(err) != postgres.CodeInvalidAuth {
		t.Errorf("a consumer at the closed standby: %v", err)
	}
}
