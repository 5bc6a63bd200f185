package observe

import (
	"context"
	"slices"
	"time"

	"github.com/tanist-ha/tanist/internal/pg/sqlresult"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/process"
	"github.com/tanist-ha/tanist/postgres/instance/internal/session"
)

// earlyCommitSources is a snapshot of the roles, databases, sessions, subscriptions and
// configuration whose commits do not wait for a synchronous standby.
type earlyCommitSources struct {
	postmaster postgres.Postmaster
	at         time.Time
	sources    []string
}

// commitsCheckInterval is how often the snapshot is refreshed. It changes only by an operator's
// command, and the query reads the configuration files.
const commitsCheckInterval = 10 * time.Second

// commitsQuery lists where synchronous_commit is so low that a commit is acknowledged before a
// standby has it. A session's own setting cannot be read by others, so it shows only while it is
// that session's last statement. A subscription ignores the server's setting and defaults to off,
// and its publisher does not send again what was flushed here.
const commitsQuery = `SELECT DISTINCT who || ' (synchronous_commit = ' || lower(value) || ')' FROM (
 SELECT coalesce(nullif(concat_ws(' in ', 'role ' || r.rolname, 'database ' || d.datname), ''), 'all roles'), ` +
	`split_part(c, '=', 2)
 FROM pg_db_role_setting s CROSS JOIN unnest(s.setconfig) c ` +
	`LEFT JOIN pg_roles r ON r.oid = s.setrole LEFT JOIN pg_database d ON d.oid = s.setdatabase
 WHERE c ILIKE 'synchronous_commit=%'
 UNION ALL
 SELECT 'subscription ' || subname || ' in database ' || datname, subsynccommit
 FROM pg_subscription JOIN pg_database d ON d.oid = subdbid WHERE subenabled
 UNION ALL
 SELECT 'a session of ' || usename, substring(query FROM '(?i)synchronous_commit''?\s*(?:=|,|\mto\M)\s*''?(\w+)')
 FROM pg_stat_activity WHERE backend_type = 'client backend' AND pid <> pg_backend_pid() AND query !~* '^\s*alter\M'
) low(who, value) WHERE lower(value) IN ('off', 'local', 'false', 'no', '0') ORDER BY 1`

// configuredQuery is the same for the configuration files, which only a superuser may read.
const configuredQuery = `SELECT 'the configuration (synchronous_commit = ' || lower(setting) || ')' FROM
 (SELECT setting FROM pg_file_settings WHERE lower(name) = 'synchronous_commit' ORDER BY seqno DESC LIMIT 1) last
 WHERE lower(setting) IN ('off', 'local', 'false', 'no', '0')`

// refreshEarlyCommits finds out which commits are acknowledged too early, on a server with
// synchronous standbys. e.mu is held, and the facts query has just succeeded.
func (e *Observer) refreshEarlyCommits(ctx context.Context, r *process.Run, f *postgres.SQLFacts) {
	last := e.earlyCommitCache.Load()
	if f.InRecovery || f.SynchronousStandbyNames == "" ||
		last != nil && last.postmaster == r.ID && time.Since(last.at) < commitsCheckInterval {
		return
	}
	now := &earlyCommitSources{postmaster: r.ID, at: time.Now()}
	for _, query := range []string{commitsQuery, configuredQuery} {
		rows, err := e.conn.Query(ctx, query)
		switch code := sqlresult.Code(err); {
		case code == postgres.CodeInsufficientPrivilege:
			e.Log.Debug("could not check which commits do not wait for synchronous standbys", "error", err)
		case err != nil:
			session.LogFailure(ctx, e.Log, "cannot determine which commits do not wait for synchronous standbys", err)
			if last != nil && last.postmaster == r.ID {
				now.sources = last.sources // a failed query must not clear the alert
			}
			e.earlyCommitCache.Store(now)
			return
		}
		for _, cols := range rows {
			now.sources = append(now.sources, (&sqlresult.Row{Cols: cols}).Text())
		}
	}
	slices.Sort(now.sources)
	e.earlyCommitCache.Store(now)
}

func (e *Observer) earlyCommits(r *process.Run) []string {
	if now := e.earlyCommitCache.Load(); now != nil && now.postmaster == r.ID {
		return slices.Clone(now.sources)
	}
	return nil
}
