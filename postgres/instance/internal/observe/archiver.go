package observe

import (
	"context"
	"time"

	"github.com/tanist-ha/tanist/internal/pg/sqlresult"
	"github.com/tanist-ha/tanist/postgres/instance/internal/healthcheck"
)

// archiverQuery shows what pg_stat_archiver does not. The archiver exits without counting a failure
// if its command is not found, cannot be executed or is killed, and PostgreSQL starts another.
// An archiver that was started before the clock was set back is not a new one.
const archiverQuery = `SELECT
 current_setting('archive_mode') = 'off' OR pg_is_in_recovery() AND current_setting('archive_mode') <> 'always',
 CASE WHEN current_setting('archive_library', true) <> '' THEN 'archive_library'
  WHEN current_setting('archive_command') <> '' THEN 'archive_command' ELSE '' END,
 coalesce((SELECT abs(extract(epoch FROM now() - max(backend_start)))::int FROM pg_stat_activity
  WHERE backend_type = 'archiver' HAVING count(*) > 0), -1)`

// refreshArchiver looks at the archiver if a WAL file has waited long for it. e.mu is held, and the
// facts query has just succeeded.
func (e *Observer) refreshArchiver(ctx context.Context) {
	if !e.checkup.ArchiveIsLate(time.Now()) {
		return
	}
	rows, err := e.conn.Query(ctx, archiverQuery)
	if err != nil || len(rows) != 1 {
		// The wait itself is still reported, without its cause.
		e.Log.Debug("could not look at the archiver", "error", err)
		return
	}
	r := &sqlresult.Row{Cols: rows[0]}
	off, setting, age := r.Bool(), r.Text(), time.Duration(r.Int())*time.Second
	if r.Err != nil {
		e.Log.Debug("could not read the state of the archiver", "error", r.Err)
		return
	}
	e.checkup.SetArchiver(
		healthcheck.Archiver{Off: off, Setting: setting, Runs: age >= 0, Started: time.Now().Add(-age)})
}
