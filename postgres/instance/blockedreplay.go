package instance

import (
	"context"

	"github.com/tanist-ha/tanist/internal/server/answer"
	"github.com/tanist-ha/tanist/postgres/instance/internal/session"
)

// endBlockers ends the sessions that the replay waits for, and lists them. pg_locks names the
// holders of a lock (pg_blocking_pids does not know the startup process). In a conflict over a
// snapshot, a page or a tablespace nobody is named, so each session with a snapshot is ended.
const endBlockers = `SELECT c.pid, pg_terminate_backend(c.pid) FROM pg_stat_activity s, pg_stat_activity c
WHERE s.backend_type = 'startup' AND c.backend_type = 'client backend'
 AND c.application_name <> '` + session.Heartbeat + `'
 AND CASE WHEN s.wait_event_type = 'Lock' THEN c.pid IN (
   SELECT held.pid FROM pg_locks held JOIN pg_locks wanted USING (database, relation)
   WHERE held.granted AND wanted.pid = s.pid AND NOT wanted.granted)
  ELSE (s.wait_event_type = 'BufferPin' OR s.wait_event LIKE 'RecoveryConflict%') AND c.backend_xmin IS NOT NULL END`

// unblockReplay is for a promotion that takes long. PostgreSQL first replays all WAL, and waits for
// a conflicting query as long as max_standby_streaming_delay allows, with -1 for ever. The cluster
// has no primary meanwhile.
func (i *Instance) unblockReplay(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, session.Short)
	defer cancel()
	var ended [][]*string
	conn, err := i.door.Connect(ctx, session.Short)
	if err == nil {
		defer answer.Close(conn)
		ended, err = conn.Query(ctx, endBlockers)
	}
	if err != nil { // it is asked again, and the observer reports a server that does not answer
		i.log.Debug("could not look for sessions that block the promotion", "error", err)
	}
	if len(ended) > 0 {
		i.log.Warn("ended sessions whose queries block the promotion", "sessions", len(ended))
	}
}
