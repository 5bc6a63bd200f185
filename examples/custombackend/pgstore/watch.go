package pgstore

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/tanist-ha/tanist/dcs"
)

// expiryInterval is how often a watch removes expired sessions. The hint for an expiry can be this
// late.
const expiryInterval = 500 * time.Millisecond

// expiryTimeout is how long the server may take for that before the watch counts as lost.
const expiryTimeout = 3 * time.Second

// hintBuffer is how many hints are kept for a slow reader before they are merged.
const hintBuffer = 64

// Watch listens on its own connection, and ends when that is lost.
func (b *Backend) Watch(ctx context.Context, prefix string) (<-chan dcs.Hint, error) {
	if b.lifetime.Err() != nil {
		return nil, fmt.Errorf("watch: %w (the handle is closed)", dcs.ErrUnavailable)
	}
	ctx, cancel := context.WithCancel(ctx)
	stop := context.AfterFunc(b.lifetime, cancel)
	conn, err := pgx.ConnectConfig(ctx, b.config)
	if err == nil {
		_, err = conn.Exec(ctx, "listen dcs")
	}
	if err != nil {
		cancel()
		closeConn(conn)
		return nil, fmt.Errorf("watch: %w (%w)", dcs.ErrUnavailable, err)
	}
	hints := make(chan dcs.Hint, hintBuffer)
	b.wg.Go(func() { // ends with ctx, the handle, or the connection
		defer close(hints)
		defer closeConn(conn)
		defer cancel()
		defer stop()
		for listen(ctx, conn, prefix, hints) == nil {
		}
	})
	return hints, nil
}

// listen forwards notifications for one interval. Then it removes expired sessions, which also
// checks that the server still responds.
func listen(ctx context.Context, conn *pgx.Conn, prefix string, hints chan dcs.Hint) error {
	for until := time.Now().Add(expiryInterval); time.Now().Before(until); {
		wait, cancel := context.WithDeadline(ctx, until)
		n, err := conn.WaitForNotification(wait)
		cancel()
		switch {
		case err == nil && strings.HasPrefix(n.Payload, prefix):
			sendHint(hints, dcs.Hint{Key: n.Payload})
		case err == nil:
		case ctx.Err() != nil || conn.IsClosed() || !errors.Is(err, context.DeadlineExceeded):
			return err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, expiryTimeout)
	defer cancel()
	_, err := conn.Exec(ctx, "select dcs_end()")
	return err
}

// sendHint never blocks. If the reader is behind, it replaces the oldest hint with "anything may
// have changed". The channel must have only one writer.
func sendHint(hints chan dcs.Hint, h dcs.Hint) {
	for {
		select {
		case hints <- h:
			return
		default:
		}
		select {
		case <-hints:
			h = dcs.Hint{}
		default: // the reader was faster
		}
	}
}

// closeConn closes a connection, and waits at most a second for the server.
func closeConn(c *pgx.Conn) {
	if c != nil {
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		_ = c.Close(ctx)
		<-c.PgConn().CleanupDone()
	}
}
