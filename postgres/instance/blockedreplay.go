package instance

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/tanist-ha/tanist/internal/log/redact"
	"github.com/tanist-ha/tanist/internal/pg/sqlresult"
	"github.com/tanist-ha/tanist/postgres/instance/internal/observe"
	"github.com/tanist-ha/tanist/postgres/instance/internal/proc"
	"github.com/tanist-ha/tanist/postgres/instance/internal/process"
	"github.com/tanist-ha/tanist/postgres/instance/internal/session"
)

// The replay waits for a conflicting query as long as max_standby_streaming_delay allows, and for
// ever for one that does not end. This file terminates such queries when writes depend on it.

const (
	replayStallTimeout = time.Second      // then sessions are ended
	sessionEndTimeout  = 10 * time.Second // then a session that does not end takes the server with it
)

// endBlockersSQL ends each session that may block the replay, and lists them. Only a conflict over
// a lock would name its session.
const endBlockersSQL = `SELECT pid, usename, datname, application_name, left(query, 200), pg_terminate_backend(pid)
FROM pg_stat_activity
WHERE backend_type NOT IN ('startup', 'walsender') AND application_name <> '` + session.Heartbeat + `'
 AND (backend_xmin IS NOT NULL OR pid IN (SELECT pid FROM pg_locks WHERE granted AND locktype = 'relation'))`

// replayWatch follows a replay that something waits for.
type replayWatch struct {
	i       *Instance
	r       *process.Run
	waitSQL string // a condition: the replay waits for sessions
	purpose string // what is blocked, for messages

	stalledAt    string            // the position at which the replay waits; empty if it does not
	stalledSince time.Time         // since when
	toldToEnd    map[int]time.Time // sessions, during this stall
}

// unblockReplay carries out TaskUnblockReplay. It ends with the present conflict.
func (i *Instance) unblockReplay(ctx context.Context) error {
	r := i.server.Running()
	if r == nil {
		return errors.New("the server is not running")
	}
	w := replayWatch{i: i, r: r, waitSQL: observe.ReplayIsBlocked, purpose: "synchronous replication"}
	ctx, cancel := context.WithTimeout(ctx, 2*sessionEndTimeout)
	defer cancel()
	for pause := (proc.Backoff{Next: signalInterval, Limit: signalInterval}); ; {
		before := w.stalledAt
		if err := w.check(ctx, time.Now()); err != nil || w.stalledAt == "" || before != "" && before != w.stalledAt {
			return err
		}
		if !pause.Wait(ctx, r.Ended) {
			return fmt.Errorf("the replay has not moved beyond %s", w.stalledAt)
		}
	}
}

// check ends the sessions that may block a replay which stands still.
func (w *replayWatch) check(ctx context.Context, now time.Time) error {
	rows := w.query(ctx, "SELECT CASE WHEN "+w.waitSQL+" THEN pg_last_wal_replay_lsn() END")
	if len(rows) == 0 {
		return nil
	}
	if at := (&sqlresult.Row{Cols: rows[0]}).Text(); at != w.stalledAt || at == "" {
		w.stalledAt, w.stalledSince, w.toldToEnd = at, now, map[int]time.Time{}
	}
	if now.Sub(w.stalledSince) < replayStallTimeout {
		return nil
	}
	for _, cols := range w.query(ctx, endBlockersSQL) {
		row := &sqlresult.Row{Cols: cols}
		pid := row.Int()
		switch told, wasTold := w.toldToEnd[pid]; {
		case !wasTold:
			w.toldToEnd[pid] = now
			w.i.log.Warn("terminated a session whose query may block "+w.purpose, "pid", pid, "user", row.Text(),
				"database", row.Text(), "application", row.Text(), "query", redact.Text(row.Text()),
				"event", "sessions-ended")
		case now.Sub(told) >= sessionEndTimeout:
			return w.i.server.Kill("a session blocks " + w.purpose + ", and does not terminate: " +
				proc.Describe([]int{pid}))
		}
	}
	return nil
}

// query uses the observer's session: readers may have taken all connections. It returns no rows
// after an error. The next check tries again, and the observer reports an unresponsive server.
func (w *replayWatch) query(ctx context.Context, sql string) [][]*string {
	ctx, cancel := context.WithTimeout(ctx, session.ShortTimeout)
	defer cancel()
	rows, err := w.i.observer.Borrow(w.r)(ctx, sql)
	if err != nil {
		w.i.log.Debug("could not look for sessions that block "+w.purpose, "error", err)
		return nil
	}
	return rows
}
