package instance

import (
	"testing"

	"github.com/tanist-ha/tanist/postgres"
)

// TestPasswordsChange: the passwords of the agent's roles are changed in the database, and then in
// the configuration. Agents and standbys are let in again without a restart.
func TestPasswordsChange(t *testing.T) {
	cfg := testConfig(t, needServer(t), "a")
	cfg.Settings.HBA = []string{
		"local all all scram-sha-256", "host all all 127.0.0.1/32 scram-sha-256",
		"host replication replicator 127.0.0.1/32 scram-sha-256",
	}
	a := newPrimary(t, cfg)
	b := standbyOf(t, a, "b")
	a.observe()
	a.sql(
		"ALTER ROLE postgres PASSWORD 'new'; ALTER ROLE replicator PASSWORD 'newer'; SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE pid <> pg_backend_pid()",
	)
	a.eventually("locked out", func(o postgres.Observation) bool { return o.Refused })
	for _, n := range []*node{a, b} {
		if err := n.ChangePasswords(map[string]string{"postgres": "new", "replicator": "newer"}); err != nil {
			t.Fatal(err)
		}
	}
	a.eventually("let in", func(o postgres.Observation) bool { return o.SQL != nil && len(o.SQL.Senders) == 1 })
	b.awaitStreaming()
}
