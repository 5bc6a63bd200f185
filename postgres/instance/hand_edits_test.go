package instance

import (
	"errors"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/postgres"
)

func TestChangesThatBypassTheAgentAreReported(t *testing.T) {
	a := newPrimary(t, testConfig(t, needServer(t), "a"))
	await := func(count int) error {
		o := a.eventually("the messages", func(o postgres.Observation) bool { return len(o.LeftOut) == count })
		return errors.New(strings.Join(o.LeftOut, "\n"))
	}
	a.sql("ALTER SYSTEM SET max_connections = 150")
	a.sql("ALTER SYSTEM SET hot_standby = true") // as the agent sets it
	appendTo(t, a.conf.HBAPath(), "host all app 192.0.2.0/24 scram-sha-256\n")
	appendTo(t, a.conf.MainFile(), "work_mem = 5MB\n")
	wantError(t, await(3), "max_connections has no effect", "pg_hba.conf was edited", "postgresql.conf was edited")
	a.configure(a.settings())
	wantError(t, await(1), "max_connections has no effect")
}
