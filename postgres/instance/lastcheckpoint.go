package instance

import (
	"context"
	"time"

	"github.com/tanist-ha/tanist/internal/server/answer"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/proc"
	"github.com/tanist-ha/tanist/postgres/instance/internal/session"
)

// How long a planned stop waits for a server that starts anew, and then for a standby to be back.
const (
	anewPatience    = 10 * time.Second
	standbyPatience = 3 * time.Second
)

// lastCheckpoint makes a checkpoint while clients still work. A backend may be killed at that very
// moment, and the server starts anew. It is waited for: stopped in the middle of that, it would end
// without a standby that receives the end of its log, and clients would have waited in vain.
func (i *Instance) lastCheckpoint(ctx context.Context) error {
	err := i.checkpoint(ctx)
	if !startsAnew(err) {
		return err
	}
	i.log.Info("the server is restarting: waiting for it before the stop", "error", err)
	ctx, cancel := context.WithTimeout(ctx, anewPatience)
	defer cancel()
	for look := (proc.Pace{Next: 20 * time.Millisecond, Limit: 200 * time.Millisecond}); look.Wait(ctx, nil); {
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

// startsAnew reports whether a request has failed because the server takes none at the moment. One
// that was under way is cut off without a word.
func startsAnew(err error) bool {
	switch answer.Code(err) {
	case postgres.CodeCannotConnectNow, postgres.CodeCrashShutdown:
		return true
	case "":
		return err != nil && answer.IsCut(err)
	}
	return false
}

// awaitStandby returns when a standby streams from this server again, or has had the time for that.
func (i *Instance) awaitStandby(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, standbyPatience)
	defer cancel()
	for look := (proc.Pace{Next: 20 * time.Millisecond, Limit: 200 * time.Millisecond}); look.Wait(ctx, nil); {
		conn, err := i.door.Connect(ctx, session.Short)
		if err != nil {
			continue
		}
		rows, err := conn.Query(ctx, "SELECT EXISTS (SELECT FROM pg_stat_replication WHERE state = 'streaming')")
		answer.Close(conn)
		if err == nil && (&answer.Row{Cols: rows[0]}).Bool() {
			return
		}
	}
}
