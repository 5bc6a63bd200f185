package instance

import (
	"context"

	"github.com/tanist-ha/tanist/internal/server/sqlresult"
	"github.com/tanist-ha/tanist/postgres/instance/internal/session"
)

// terminateBlockersSQL ends the sessions that block WAL replay, and lists them. pg_locks names the
// holders of a lock (pg_blocking_pids does not know the startup process). A conflict over a
// snapshot, a page or a tablespace names no session, so every session with a snapshot is ended.
const terminateBlockersSQL = `SELECT c.pid, pg_terminate_backend(c.pid) FROM pg_stat_activity s, pg_stat_activity c
WHERE s.backend_type = 'startup' AND c.backend_type = 'client backend'
 AND c.application_name <> '` + session.Heartbeat + `'
 AND CASE WHEN s.wait_event_type = 'Lock' THEN c.pid IN (
   SELECT held.pid FROM pg_locks held JOIN pg_locks wanted USING (database, relation)
   WHERE held.granted AND wanted.pid = s.pid AND NOT wanted.granted)
  ELSE (s.wait_event_type = 'BufferPin' OR s.wait_event LIKE 'RecoveryConflict%') AND c.backend_xmin IS NOT NULL END`

// unblockReplay speeds up a slow promotion. PostgreSQL first replays all WAL, and waits for a
// conflicting query as long as max_standby_streaming_delay allows (forever with -1). Meanwhile the
// cluster has no primary.
func (i *Instance) unblockReplay(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, session.ShortTimeout)
	defer cancel()
	var ended [][]*string
	conn, err := i.localConn.Connect(ctx, session.ShortTimeout)
	if err == nil {
		defer sqlresult.Close(conn)
		ended, err = conn.Query(ctx, terminateBlockersSQL)
	}
	if err != nil { // the caller retries, and the observer reports an unresponsive server
		i.log.Debug("could not look for sessions that block the promotion", "error", err)
	}
	if len(ended) > 0 {
		i.log.Warn("ended sessions whose queries block the promotion", "sessions", len(ended))
	}
}
