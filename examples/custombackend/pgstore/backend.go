package pgstore

import (
	"context"
	_ "embed" // the schema
	"errors"
	"fmt"
	"sync"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/tanist-ha/tanist/dcs"
)

//go:embed schema.sql
var schema string

// SQLSTATE codes of the errors that dcs_require raises.
const (
	codeConflict    = "DC001"
	codeSessionLost = "DC002"
	codeOtherStore  = "DC003"
)

// Backend is one handle on the store. It sends one request at a time, on one connection. Each watch
// has its own connection.
type Backend struct {
	config   *pgx.ConnConfig
	lock     chan struct{}   // held during a request; a channel, so that a wait can be cancelled
	conn     *pgx.Conn       // guarded by lock; nil if not connected
	wg       sync.WaitGroup  // counts watches, and connections that are being closed
	lifetime context.Context // ends with Close
	cancel   context.CancelFunc
}

var _ dcs.Backend = (*Backend)(nil)

// Open connects to a server, and creates the tables if they are missing.
func Open(ctx context.Context, dsn string) (*Backend, error) {
	config, err := pgx.ParseConfig(dsn)
	if err != nil {
		return nil, fmt.Errorf("parse the address of the store: %w", err)
	}
	config.DefaultQueryExecMode = pgx.QueryExecModeExec // one round trip, nothing prepared
	b := &Backend{config: config, lock: make(chan struct{}, 1)}
	b.lifetime, b.cancel = context.WithCancel(context.Background())
	err = b.request(ctx, "create the tables", func(ctx context.Context, c *pgx.Conn) error {
		return c.PgConn().Exec(ctx, schema).Close()
	})
	if err != nil {
		_ = b.Close()
		return nil, err
	}
	return b, nil
}

// Close ends the watches and the connections of this handle. Its sessions are left to expire.
func (b *Backend) Close() error {
	b.cancel()
	b.lock <- struct{}{} // never released
	b.disconnect()
	b.wg.Wait()
	return nil
}

// request takes the lock, connects if necessary, and sends one request. It wraps each error with
// the dcs error that says what is known about the outcome.
func (b *Backend) request(ctx context.Context, op string, do func(context.Context, *pgx.Conn) error) error {
	select {
	case b.lock <- struct{}{}:
		defer func() { <-b.lock }()
	case <-ctx.Done():
		return fmt.Errorf("%s: %w (%w)", op, dcs.ErrUnavailable, context.Cause(ctx))
	case <-b.lifetime.Done():
		return fmt.Errorf("%s: %w (the handle is closed)", op, dcs.ErrUnavailable)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(b.lifetime, cancel)()
	if b.conn == nil || b.conn.IsClosed() {
		b.disconnect()
		conn, err := pgx.ConnectConfig(ctx, b.config)
		if err != nil {
			return fmt.Errorf("%s: %w (%w)", op, dcs.ErrUnavailable, err)
		}
		b.conn = conn
	}
	if ctx.Err() != nil {
		return fmt.Errorf("%s: %w (%w)", op, dcs.ErrUnavailable, context.Cause(ctx))
	}
	if err := do(ctx, b.conn); err != nil {
		if known := classifyError(err); known != nil {
			return fmt.Errorf("%s: %w (%w)", op, known, err)
		}
		return fmt.Errorf("%s: %w", op, err)
	}
	return nil
}

// disconnect closes the connection in the background. Only Close waits for that.
func (b *Backend) disconnect() {
	if c := b.conn; c != nil {
		b.conn = nil
		b.wg.Go(func() { closeConn(c) })
	}
}

// classifyError returns the dcs error that says what is known about a failed request. It returns
// nil if err needs no further classification.
func classifyError(err error) error {
	var serverErr *pgconn.PgError
	switch {
	case errors.Is(err, errMalformed), errors.Is(err, dcs.ErrSessionLost):
		return nil
	case !errors.As(err, &serverErr):
		// Do not trust pgconn.SafeToRetry here. It also reports true for a batch whose connection
		// broke while it was waiting for the responses.
		return dcs.ErrUnknown
	case serverErr.Code == codeConflict:
		return dcs.ErrConflict
	case serverErr.Code == codeSessionLost:
		return dcs.ErrSessionLost
	case serverErr.Code == codeOtherStore:
		return dcs.ErrUnknown
	case serverErr.SeverityUnlocalized == "ERROR": // the transaction was rolled back
		return dcs.ErrUnavailable
	}
	return dcs.ErrUnknown
}

// Read returns the keys as of one moment, because it uses a single statement. It first removes
// expired sessions, so that their keys are not seen long after the ttl.
func (b *Backend) Read(ctx context.Context, prefix string) (dcs.Snapshot, error) {
	var s dcs.Snapshot
	err := b.request(ctx, "read", func(ctx context.Context, c *pgx.Conn) error {
		if _, err := c.Exec(ctx, "select dcs_end()"); err != nil {
			return err
		}
		const query = `
			select s.version, s.id, coalesce(k.key, ''), k.value,
				coalesce(k.version, 0), coalesce(k.created, 0), coalesce(k.session::text, '')
			from dcs_store s left join dcs_key k on starts_with(k.key, $1)
			order by k.key`
		rows, err := c.Query(ctx, query, prefix)
		if err != nil {
			return err
		}
		var e dcs.Entry
		columns := []any{&s.Version, &s.StoreID, &e.Key, &e.Value, &e.Version, &e.Created, &e.Session}
		_, err = pgx.ForEachRow(rows, columns, func() error {
			if e.Key != "" {
				s.Entries = append(s.Entries, e)
			}
			e = dcs.Entry{}
			return nil
		})
		return err
	})
	if errors.Is(err, dcs.ErrUnknown) { // a read has no effect that could be unknown
		err = fmt.Errorf("%w (%s)", dcs.ErrUnavailable, err)
	}
	return s, err
}

// Apply carries out tx.
func (b *Backend) Apply(ctx context.Context, tx dcs.Txn) (dcs.Applied, error) {
	return b.apply(ctx, nil, tx)
}

// apply renews the session x, unless it is nil, and executes tx. All statements are sent in one
// batch, which is one transaction.
func (b *Backend) apply(ctx context.Context, x *Session, tx dcs.Txn) (dcs.Applied, error) {
	var a dcs.Applied
	err := b.request(ctx, "apply", func(ctx context.Context, c *pgx.Conn) error {
		batch := &pgx.Batch{}
		// Both statements lock the store's only row, which keeps all other writers out.
		if len(tx.Do) > 0 {
			batch.Queue("update dcs_store set version = version + 1")
		} else {
			batch.Queue("select from dcs_store for update")
		}
		batch.Queue("select dcs_end()")
		if x != nil {
			x.queueAliveCheck(batch)
			batch.Queue("update dcs_session set ends = clock_timestamp() + ttl where id = $1::uuid", x.id)
		}
		for _, cond := range tx.If {
			queueCondition(batch, cond)
		}
		written := map[string]bool{}
		for _, w := range tx.Do {
			if w.Key == "" || written[w.Key] {
				return fmt.Errorf("%w: key %q is empty, or written twice", errMalformed, w.Key)
			}
			written[w.Key] = true
			if err := queueWrite(batch, w); err != nil {
				return err
			}
		}
		batch.Queue("select version from dcs_store").QueryRow(func(row pgx.Row) error {
			return row.Scan(&a.Version)
		})
		return c.SendBatch(ctx, batch).Close()
	})
	return a, err
}

var errMalformed = errors.New("malformed transaction")

// queueCondition adds a statement that fails unless c holds.
func queueCondition(batch *pgx.Batch, c dcs.Cond) {
	if c.Absent {
		batch.Queue("select dcs_require(not exists (select from dcs_key where key = $1), $2)", c.Key, codeConflict)
		return
	}
	if c.Version == 0 && c.Created == 0 && c.Session == "" && c.Value == nil {
		return
	}
	const query = `
		select dcs_require(exists (
			select from dcs_key
			where key = $1
				and $2::bigint in (0, version)
				and $3::bigint in (0, created)
				and $4::text in ('', session::text)
				and ($5::bytea is null or value = $5::bytea)
		), $6)`
	batch.Queue(query, c.Key, int64(c.Version), int64(c.Created), c.Session, c.Value, codeConflict)
}

// queueWrite adds a change, and the notification for the watches.
func queueWrite(batch *pgx.Batch, w dcs.Write) error {
	switch x, ok := w.Session.(*Session); {
	case w.Delete:
		batch.Queue("delete from dcs_key where key = $1", w.Key)
	case w.Session != nil && !ok:
		return fmt.Errorf("%w: session %s is of another kind of store", errMalformed, w.Session.ID())
	default:
		var id *string
		if x != nil {
			x.queueAliveCheck(batch)
			id = &x.id
		}
		value := append([]byte{}, w.Value...) // nil would be null
		const upsert = `
			insert into dcs_key select $1, $2::bytea, version, version, $3::uuid from dcs_store
			on conflict (key) do update
			set value = excluded.value, version = excluded.version, session = excluded.session`
		batch.Queue(upsert, w.Key, value, id)
	}
	batch.Queue("select pg_notify('dcs', $1)", w.Key)
	return nil
}
