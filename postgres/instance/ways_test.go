package instance

import (
	"testing"
)

// TestAnotherServerHasThePort: a server of somebody else, with the same passwords, listens on one
// of our addresses. PostgreSQL is content with the others. What the agent sees and does concerns
// its own server.
func TestAnotherServerHasThePort(t *testing.T) {
	x := founded(t, testConfig(t, needServer(t), "x"))
	x.sql("SELECT pg_create_physical_replication_slot('theirs')")
	cfg := testConfig(t, x.cfg.BinDir, "a")
	cfg.Port, cfg.ListenAddresses = x.cfg.Port, "127.0.0.1,127.0.0.2"
	a := founded(t, cfg)
	if got := a.sql("SHOW data_directory"); got != cfg.DataDir {
		t.Errorf("asked the server on %s", got)
	}
	if o := a.look(); o.SQL == nil || len(o.SQL.Slots) != 0 {
		t.Errorf("saw %+v (%s)", o.SQL, o.SQLError)
	}
}
