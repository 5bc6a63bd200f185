package healthcheck

import (
	"context"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/internal/pg/locales"
	"github.com/tanist-ha/tanist/internal/pg/sqlresult"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/session"
)

// LocalesInUse is an SQL expression that lists the distinct locale settings of the databases.
const LocalesInUse = `(SELECT string_agg(DISTINCT datcollate::text || ' ' || datctype::text, ',')
 FROM pg_database WHERE datallowconn)`

const (
	// localeProbeInterval is long, because the server logs an error for each missing locale.
	localeProbeInterval = time.Minute
	// localeWait is how long the observation of a standby waits for a first result. After a start
	// of the whole cluster, the election follows at once.
	localeWait = 250 * time.Millisecond
)

// localeSubject is what the result of a probe holds for.
type localeSubject struct {
	postmaster postgres.Postmaster
	inUse      string
}

// BeginLocales has the server load its databases' locales, if they or the postmaster have changed,
// or the last probe is old. inUse is the value of LocalesInUse. Calls must not overlap.
func (c *Checkup) BeginLocales(to postgres.Postmaster, inUse string, isStandby bool) {
	subject, rest := localeSubject{to, inUse}, localeProbeInterval
	isNew := subject != c.localesProbed
	if isNew {
		rest = 0
	}
	done := make(chan struct{})
	if !c.locales.begin(c.Life, rest, func(ctx context.Context) []postgres.Ailment {
		defer close(done)
		if found, err := c.probeLocales(ctx, inUse); err == nil || found != nil {
			c.missingLocales.Store(&found)
		} // else the last result stays, and doctor shows the error
		return nil
	}) {
		return
	}
	if c.localesProbed = subject; isNew && isStandby {
		select {
		case <-done:
		case <-time.After(localeWait):
		}
	}
}

// Locales returns a problem if the server is known to lack the locale of a database.
func (c *Checkup) Locales() []postgres.Ailment {
	if found := c.missingLocales.Load(); found != nil {
		return *found
	}
	return nil
}

// probeLocales uses a new session, as a client would: the C library caches locales in each process.
func (c *Checkup) probeLocales(ctx context.Context, inUse string) ([]postgres.Ailment, error) {
	if !strings.Contains(inUse, ",") {
		return nil, nil // all databases are like the one that the agent is connected to
	}
	conn, err := c.LocalConn.Connect(ctx, session.ShortTimeout)
	if err != nil {
		return nil, err
	}
	defer sqlresult.Close(conn)
	missing, err := locales.Missing(ctx, conn.Query)
	if len(missing) == 0 {
		return nil, err
	}
	return healthProblem(postgres.LocaleMissing, "it lacks the locale %s, and rejects connections to the database %s",
		missing[0].Locale, missing[0].Database), err
}
