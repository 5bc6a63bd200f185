package instance

import (
	"strings"
	"testing"
)

// The owner of a SQL_ASCII cluster may name databases and roles in any encoding.
func TestObserveNameThatIsNotUTF8(t *testing.T) {
	cfg := testConfig(t, needServer(t), "a")
	cfg.InitDB = []string{"--encoding=SQL_ASCII", "--locale=C", "--auth=scram-sha-256"}
	a := newPrimary(t, cfg)
	standbyOf(t, a, "b")
	a.sql(`DO $$ BEGIN EXECUTE format('ALTER ROLE replicator RENAME TO %I', E'caf\xe9'); END $$`)
	if o := a.observe(); o.SQL == nil || len(o.SQL.Senders) != 1 || !strings.HasPrefix(o.SQL.Senders[0].User, "caf") {
		t.Errorf("%+v", o)
	}
}
