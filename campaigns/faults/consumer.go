//go:build linux

package faults

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/tanist-ha/tanist/internal/testing/harness"
	"github.com/tanist-ha/tanist/internal/testing/testcluster"
)

const createPublication = "create publication bench for table bench"

// consumer is a logical replication client that follows the primary, as change data capture does.
// Its WAL sender runs beside those of the members, and must not confuse synchronous mode. Its slot
// is temporary, so the rows that it reads are not checked. A nil consumer does nothing.
type consumer struct {
	cancel  context.CancelFunc
	running sync.WaitGroup
	changes chan struct{}
	failure atomic.Pointer[error] // of the last attempt on a primary
}

func startConsumer(ctx context.Context, c *testcluster.Cluster) *consumer {
	ctx, cancel := context.WithCancel(ctx)
	r := &consumer{cancel: cancel, changes: make(chan struct{})}
	r.running.Go(func() {
		for harness.Sleep(ctx, 200*time.Millisecond) == nil {
			if leader, err := c.Leader(ctx); err == nil && leader != nil {
				err := r.read(ctx, c, leader)
				r.failure.Store(&err)
			}
		}
	})
	return r
}

func (r *consumer) stop() {
	if r != nil {
		r.cancel()
		r.running.Wait()
	}
}

// await returns when the consumer gets its next change.
func (r *consumer) await(ctx context.Context) error {
	if r == nil {
		return nil
	}
	select {
	case <-r.changes:
		return nil
	case <-ctx.Done():
		err := fmt.Errorf("the logical consumer gets no rows: %w", context.Cause(ctx))
		if last := r.failure.Load(); last != nil {
			err = errors.Join(err, *last)
		}
		return err
	}
}

// consumerTimeout is how long the consumer waits for a server before it looks up the primary again.
const consumerTimeout = 10 * time.Second

// read streams from a server until that fails.
func (r *consumer) read(ctx context.Context, c *testcluster.Cluster, n *testcluster.Node) error {
	config, err := c.ConnConfig(n, "postgres")
	if err != nil {
		return err
	}
	config.RuntimeParams["replication"] = "database"
	setup, cancel := context.WithTimeout(ctx, consumerTimeout)
	defer cancel()
	conn, err := pgconn.ConnectConfig(setup, &config.Config)
	if err != nil {
		return err
	}
	defer conn.Close(setup)
	slot := fmt.Sprintf("consumer_%d", conn.PID())
	if err := conn.Exec(setup, "CREATE_REPLICATION_SLOT "+slot+" TEMPORARY LOGICAL pgoutput").Close(); err != nil {
		return err
	}
	start := "START_REPLICATION SLOT " + slot + " LOGICAL 0/0 (proto_version '1', publication_names 'bench')"
	conn.Frontend().Send(&pgproto3.Query{String: start})
	for err == nil {
		err = errors.Join(conn.Frontend().Flush(), r.receive(ctx, conn))
	}
	return err
}

// receive reads one message of the replication protocol, and queues the reply to a keepalive.
func (r *consumer) receive(ctx context.Context, conn *pgconn.PgConn) error {
	ctx, cancel := context.WithTimeout(ctx, consumerTimeout)
	defer cancel()
	message, err := conn.ReceiveMessage(ctx)
	switch m := message.(type) {
	case *pgproto3.ErrorResponse:
		return pgconn.ErrorResponseToPgError(m)
	case *pgproto3.CopyData:
		if m.Data[0] == 'k' {
			conn.Frontend().Send(&pgproto3.CopyData{Data: statusUpdate(binary.BigEndian.Uint64(m.Data[1:]))})
			break
		}
		select {
		case r.changes <- struct{}{}:
		default:
		}
	}
	return err
}

// statusUpdate builds the message that reports all WAL up to lsn as written, flushed and applied.
func statusUpdate(lsn uint64) []byte {
	update := []byte{'r'}
	for _, field := range []uint64{lsn, lsn, lsn, 0} { // the last is the client's clock
		update = binary.BigEndian.AppendUint64(update, field)
	}
	return append(update, 0) // no reply requested
}
