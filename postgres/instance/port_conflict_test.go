package instance

import (
	"testing"
)

// TestAnotherServerHasThePort: an unrelated server with the same passwords listens on one of the
// configured addresses. PostgreSQL starts with the remaining ones. The agent must observe and
// change only its own server.
func TestAnotherServerHasThePort(t *testing.T) {
	x := newPrimary(t, testConfig(t, needServer(t), "x"))
	x.sql("SELECT pg_create_physical_replication_slot('theirs')")
	cfg := testConfig(t, x.cfg.BinDir, "a")
	cfg.Port, cfg.ListenAddresses = x.cfg.Port, "127.0.0.1,127.0.0.2"
	a := newPrimary(t, cfg)
	if got := a.sql("SHOW data_directory"); got != cfg.DataDir {
		t.Errorf("asked the server on %s", got)
	}
	if o := a.observe(); o.SQL == nil || len(o.SQL.Slots) != 0 {
		t.Errorf("saw %+v (%s)", o.SQL, o.SQLError)
	}
}
