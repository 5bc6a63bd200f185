package healthcheck

import (
	"context"
	"time"

	"github.com/tanist-ha/tanist/internal/pg/sqlresult"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/session"
)

// loginInterval is the time between two logins to a sound server. A login costs many times as much
// as the probe of the postmaster, and the server may log and audit each.
const loginInterval = 30 * time.Second

// BeginLogin logs in to the server with that postmaster, if the agent has not done so for a while.
// A failure is checked again sooner. A timeout is not, because that would add to the load.
func (c *Checkup) BeginLogin(to postgres.Postmaster) {
	switch last := c.LocalConn.LastLogin(to); {
	case last.Failure != nil:
		c.login.begin(c.Life, postmasterProbeInterval, c.probeLogin)
	case time.Since(last.Began) >= loginInterval:
		c.login.begin(c.Life, loginInterval, c.probeLogin)
	}
}

// probeLogin sends no statement: a commit would wait in strict mode, and keep an idle archive busy.
func (c *Checkup) probeLogin(ctx context.Context) []postgres.Ailment {
	ctx, cancel := context.WithTimeout(ctx, session.OptionalLoginTimeout)
	defer cancel()
	if conn, err := c.LocalConn.Connect(ctx, session.ShortTimeout); err == nil {
		sqlresult.Close(conn)
	}
	return nil // LastLogin has the result
}

// Logins returns what keeps new clients out of the server with that postmaster. If nothing does, it
// returns the age of the last login, or 0 if that was refused or there was none.
func (c *Checkup) Logins(to postgres.Postmaster) (age time.Duration, problems []postgres.Ailment) {
	problems = c.postmaster.results(postgres.Ailment{
		Kind:  postgres.ServerHangs,
		Cause: "the postmaster does not answer new clients",
	})
	if problems == nil {
		problems = c.login.results(postgres.Ailment{Kind: postgres.NoNewSessions, Cause: "a new client's login hangs"})
	}
	switch last := c.LocalConn.LastLogin(to); {
	case problems != nil:
	case last.IsServerDefect():
		problems = healthProblem(postgres.SessionsFail, "new sessions fail: %s", last.Failure.Message)
	case last.Failure != nil:
		problems = healthProblem(postgres.NoNewSessions, cannotServe, last.Failure.Message)
	case last.Admitted:
		age = max(time.Since(last.Began), time.Nanosecond)
	}
	return age, problems
}
