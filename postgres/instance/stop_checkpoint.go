package instance

import (
	"context"
	"time"

	"github.com/tanist-ha/tanist/internal/server/sqlresult"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/proc"
	"github.com/tanist-ha/tanist/postgres/instance/internal/session"
)

// How long a planned stop waits for a reinitializing server, and then for a standby to reconnect.
const (
	reinitializeTimeout     = 10 * time.Second
	standbyReconnectTimeout = 3 * time.Second
)

// checkpointBeforeStop runs a checkpoint while clients still work. If a backend is killed at that
// moment, the server reinitializes, and checkpointBeforeStop waits for it. A server stopped during
// that time would have no standby to receive the end of its WAL, and clients would have waited for
// nothing.
func (i *Instance) checkpointBeforeStop(ctx context.Context) error {
	err := i.checkpoint(ctx)
	if !isServerRestarting(err) {
		return err
	}
	i.log.Info("the server is restarting: waiting for it before the stop", "error", err)
	ctx, cancel := context.WithTimeout(ctx, reinitializeTimeout)
	defer cancel()
	for poll := (proc.Backoff{Next: 20 * time.Millisecond, Limit: 200 * time.Millisecond}); poll.Wait(ctx, nil); {
		if err = i.checkpoint(ctx); err == nil {
			i.awaitStandby(ctx)
			return nil
		}
		if i.server.Running() == nil {
			return err
		}
	}
	return err
}

// isServerRestarting reports whether a request failed because the server currently accepts none. A
// request in progress is cut off without an error message.
func isServerRestarting(err error) bool {
	switch sqlresult.Code(err) {
	case postgres.CodeCannotConnectNow, postgres.CodeCrashShutdown:
		return true
	case "":
		return err != nil && sqlresult.IsConnectionLost(err)
	}
	return false
}

// awaitStandby returns when a standby streams from this server again, or after a timeout.
func (i *Instance) awaitStandby(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, standbyReconnectTimeout)
	defer cancel()
	for poll := (proc.Backoff{Next: 20 * time.Millisecond, Limit: 200 * time.Millisecond}); poll.Wait(ctx, nil); {
		conn, err := i.localConn.Connect(ctx, session.ShortTimeout)
		if err != nil {
			continue
		}
		rows, err := conn.Query(ctx, "SELECT EXISTS (SELECT FROM pg_stat_replication WHERE state = 'streaming')")
		sqlresult.Close(conn)
		if err == nil && (&sqlresult.Row{Cols: rows[0]}).Bool() {
			return
		}
	}
}
