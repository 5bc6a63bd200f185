package instance

import (
	"context"
	"errors"
	"fmt"
	"time"

	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/internal/pg/sqlresult"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/observe"
	"github.com/tanist-ha/tanist/postgres/instance/internal/proc"
	"github.com/tanist-ha/tanist/postgres/instance/internal/session"
)

const (
	// signalInterval is the time between two signals to a process that must exit or wake up.
	signalInterval = 200 * time.Millisecond
	// wakeDuration is how long a standby is woken to connect, while the old sender may hold its
	// slot.
	wakeDuration = 2 * time.Second
)

// reconnect carries out TaskReconnect.
func (i *Instance) reconnect(ctx context.Context, t postgres.Task) error {
	if t.Upstream == nil {
		return errors.New("no upstream is specified")
	}
	upstream, err := i.openUpstream(ctx, t.Upstream)
	if err != nil {
		return fmt.Errorf("connect to %s for replication: %w", t.Upstream.Name, err)
	}
	id, err := sqlresult.Identify(ctx, upstream)
	sqlresult.Close(upstream)
	if err != nil {
		return err
	}
	conn, err := i.localConn.Connect(ctx, session.ShortTimeout)
	if err != nil {
		return fmt.Errorf("connect: %w", err)
	}
	defer sqlresult.Close(conn)
	receiver, err := queryPID(ctx, conn, fmt.Sprintf(
		"SELECT pid FROM pg_stat_wal_receiver r WHERE flushed_lsn < '%s' AND %s AND %s",
		id.LSN, observe.ReceiverIsSilent, observe.AwaitsWAL))
	if err != nil || receiver == 0 {
		return err
	}
	if err := i.terminateChild(ctx, receiver); err != nil {
		return fmt.Errorf("terminate the WAL receiver: %w", err)
	}
	return i.wakeUntilStreaming(ctx, conn)
}

// wakeUntilStreaming cuts wal_retrieve_retry_interval short for a while. After that, PostgreSQL
// keeps trying by itself.
func (i *Instance) wakeUntilStreaming(ctx context.Context, conn postgres.Conn) error {
	const waiting = `SELECT pid FROM pg_stat_activity WHERE backend_type = 'startup'
 AND NOT EXISTS (SELECT FROM pg_stat_wal_receiver r WHERE ` + observe.ReceiverIsConnected + `)`
	pause, end := proc.Backoff{Next: signalInterval, Limit: signalInterval}, time.Now().Add(wakeDuration)
	for pause.Wait(ctx, nil) && time.Now().Before(end) {
		pid, err := queryPID(ctx, conn, waiting)
		if err != nil || pid == 0 {
			return err
		}
		if err := i.wakeStartup(pid); err != nil {
			return err
		}
	}
	return nil
}

// wakeStartup ends a sleep of the startup process. Only a reload and a promotion do that.
func (i *Instance) wakeStartup(pid int) error {
	startup, err := i.openChild(pid)
	if err == nil {
		err = startup.Signal(unix.SIGHUP)
		startup.Close()
	}
	if err != nil {
		return fmt.Errorf("wake the startup process: %w", err)
	}
	return nil
}

// endSender carries out TaskEndSender.
func (i *Instance) endSender(ctx context.Context, t postgres.Task) error {
	conn, err := i.localConn.Connect(ctx, session.ShortTimeout)
	if err != nil {
		return fmt.Errorf("connect: %w", err)
	}
	defer sqlresult.Close(conn)
	sender, err := queryPID(ctx, conn,
		fmt.Sprintf("SELECT pid FROM pg_stat_replication WHERE pid = %d AND flush_lsn = '%s'", t.Sender, t.End))
	if err != nil || sender == 0 {
		return err
	}
	return i.terminateChild(ctx, sender)
}

// queryPID runs a query that selects one pid. It returns 0 if there is no row.
func queryPID(ctx context.Context, conn postgres.Conn, query string) (int, error) {
	rows, err := conn.Query(ctx, query)
	if err != nil {
		return 0, fmt.Errorf("query the replication processes: %w", err)
	}
	if len(rows) == 0 {
		return 0, nil
	}
	row := &sqlresult.Row{Cols: rows[0]}
	pid := row.Int()
	return pid, row.Err
}

// openChild opens a process of the running server.
func (i *Instance) openChild(pid int) (*proc.Handle, error) {
	h, err := proc.Open(pid)
	if err != nil {
		return nil, err
	}
	r := i.server.Running()
	if p, err := proc.Read(pid); err != nil || r == nil || p.Parent != r.ID.PID {
		h.Close()
		return nil, fmt.Errorf("process %d does not belong to the server: %w", pid, unix.ESRCH)
	}
	return h, nil
}

// terminateChild ends a server process with SIGTERM and waits for its exit. One signal is not
// enough for a WAL sender with a full socket: it would wait to send its last message.
func (i *Instance) terminateChild(ctx context.Context, pid int) error {
	h, err := i.openChild(pid)
	if errors.Is(err, unix.ESRCH) {
		return nil
	}
	if err != nil {
		return err
	}
	defer h.Close()
	for pause := (proc.Backoff{Next: 5 * time.Millisecond, Limit: signalInterval}); h.Alive(); {
		if err := h.Signal(unix.SIGTERM); err != nil && !errors.Is(err, unix.ESRCH) {
			return fmt.Errorf("signal process %d: %w", pid, err)
		}
		if !pause.Wait(ctx, nil) {
			return fmt.Errorf("process %d does not exit: %w", pid, context.Cause(ctx))
		}
	}
	return nil
}
