package instance

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/tanist-ha/tanist/internal/pg/sqlresult"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/datadir"
	"github.com/tanist-ha/tanist/postgres/instance/internal/observe"
	"github.com/tanist-ha/tanist/postgres/instance/internal/proc"
	"github.com/tanist-ha/tanist/postgres/instance/internal/process"
	"github.com/tanist-ha/tanist/postgres/instance/internal/session"
)

// SendWAL flushes the WAL of a stopped primary between two positions, and writes it to out. The
// node calls it for a standby's [Instance.FetchWAL].
func (i *Instance) SendWAL(ctx context.Context, from postgres.LSN, end postgres.Position, out io.Writer) error {
	c, err := i.data.ReadControl(ctx)
	if err != nil {
		return err
	}
	return i.data.SendWAL(
		datadir.WALRange{Timeline: end.Timeline, From: from, To: end.LSN, SegmentSize: c.WALSegmentSize}, out)
}

// FetchWAL carries out postgres.TaskFetchWAL: it adds the WAL up to end to pg_wal of a running
// standby, and returns when the standby has replayed it. download returns that WAL from a position
// on.
func (i *Instance) FetchWAL(
	ctx context.Context, end postgres.Position, download func(from postgres.LSN) (io.ReadCloser, error),
) error {
	if !i.taskMu.TryLock() {
		return ErrBusy
	}
	defer i.taskMu.Unlock()
	r := i.server.Running()
	if r == nil {
		return errors.New("the server is not running")
	}
	conn, err := i.localConn.Connect(ctx, session.ShortTimeout)
	if err != nil {
		return fmt.Errorf("connect: %w", err)
	}
	defer sqlresult.Close(conn)
	if err := i.addWAL(ctx, conn, end, download); err != nil {
		return err
	}
	return i.awaitReplay(ctx, r, conn, end.LSN)
}

// addWAL downloads the missing WAL, and writes it into pg_wal.
func (i *Instance) addWAL(
	ctx context.Context, conn postgres.Conn, end postgres.Position,
	download func(from postgres.LSN) (io.ReadCloser, error),
) error {
	rows, err := conn.Query(ctx, `SELECT pg_is_in_recovery(), pg_last_wal_replay_lsn(), bytes_per_wal_segment,
 CASE current_setting('archive_mode') WHEN 'always' THEN '.ready' ELSE '.done' END FROM pg_control_init()`)
	if err != nil {
		return fmt.Errorf("query the replay position: %w", err)
	}
	row := &sqlresult.Row{Cols: rows[0]}
	isStandby, replayed, segmentSize, status := row.Bool(), row.LSN(), row.Int(), row.Text()
	if row.Err != nil || !isStandby {
		return errors.Join(errors.New("the server is not a standby"), row.Err)
	}
	wal, err := i.data.FetchWAL(ctx, replayed, end, segmentSize, download)
	if wal == nil {
		return err
	}
	defer wal.Close()
	if err := wal.CreateSegments(); err != nil {
		return err
	}
	// The checkpointer may be about to recycle a file under one of those names, which it has found
	// free. It holds ControlFileLock meanwhile, and this function waits for that lock.
	if err := conn.Exec(ctx, "SELECT pg_control_checkpoint()"); err != nil {
		return fmt.Errorf("wait for the checkpointer: %w", err)
	}
	if err := wal.Install(status); err != nil {
		return err
	}
	i.log.Info("fetched the last WAL of the stopped primary", "from", wal.From, "to", wal.To)
	return nil
}

// fetchedRestorePatience is how long restore_command may take for a file that is known to be in
// pg_wal. PostgreSQL asks the archive first.
const fetchedRestorePatience = 200 * time.Millisecond

// awaitReplay wakes the startup process until it has replayed the WAL in pg_wal up to end. It
// terminates queries that block the replay, as the promotion would.
func (i *Instance) awaitReplay(ctx context.Context, r *process.Run, conn postgres.Conn, end postgres.LSN) error {
	const progress = `SELECT pg_last_wal_replay_lsn(), (SELECT pid FROM pg_stat_activity
 WHERE backend_type = 'startup' AND wait_event = 'RecoveryRetrieveRetryInterval')`
	var replayed postgres.LSN
	watch := replayWatch{i: i, r: r, waitSQL: observe.ReplayIsBlocked, purpose: "the hand-over"}
	for poll := (proc.Backoff{Next: time.Millisecond, Limit: 20 * time.Millisecond}); poll.Wait(ctx, r.Ended); {
		rows, err := conn.Query(ctx, progress)
		if err != nil {
			return fmt.Errorf("query the replay position: %w", err)
		}
		row := &sqlresult.Row{Cols: rows[0]}
		replayed = row.LSN()
		switch sleeper := row.Int(); {
		case row.Err != nil || replayed >= end:
			return row.Err
		case sleeper != 0:
			if err := i.wakeStartup(sleeper); err != nil {
				return err
			}
		}
		if c := i.runningRestoreCommand(r); c != nil && c.shell.Age() >= fetchedRestorePatience {
			c.end()
		}
		if err := watch.check(ctx, time.Now()); err != nil {
			return err
		}
	}
	if !r.Alive() {
		return errors.New("the server exited while it replayed the fetched WAL")
	}
	return fmt.Errorf("the replay has reached %s of %s: %w", replayed, end, context.Cause(ctx))
}
