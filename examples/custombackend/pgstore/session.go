package pgstore

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/tanist-ha/tanist/dcs"
)

// Session is a row of dcs_session.
type Session struct {
	backend *Backend
	id      string
	ttl     time.Duration
	storeID string // identity of the store that granted it
}

var _ dcs.Session = (*Session)(nil)

// OpenSession starts a session.
func (b *Backend) OpenSession(ctx context.Context, ttl time.Duration) (dcs.Session, error) {
	x := &Session{backend: b, ttl: ttl}
	err := b.request(ctx, "open a session", func(ctx context.Context, c *pgx.Conn) error {
		const insert = `
			insert into dcs_session (ttl, ends) values ($1::interval, clock_timestamp() + $1::interval)
			returning id::text, (select id from dcs_store)`
		return c.QueryRow(ctx, insert, ttl).Scan(&x.id, &x.storeID)
	})
	if err != nil {
		return nil, err
	}
	return x, nil
}

// ID is random, so no session of another store has the same one.
func (x *Session) ID() string { return x.id }

// TTL is the duration that was requested.
func (x *Session) TTL() time.Duration { return x.ttl }

// KeepAlive restarts the TTL. The server counts it from a moment after the start of the call.
func (x *Session) KeepAlive(ctx context.Context) (v dcs.Version, err error) {
	err = x.backend.request(ctx, "keep the session alive", func(ctx context.Context, c *pgx.Conn) error {
		const renew = `
			update dcs_session set ends = clock_timestamp() + ttl where id = $1::uuid
			returning (select version from dcs_store)`
		err := c.QueryRow(ctx, renew, x.id).Scan(&v)
		if errors.Is(err, pgx.ErrNoRows) {
			return fmt.Errorf("no row: %w", dcs.ErrSessionLost)
		}
		return err
	})
	return v, err
}

// Confirm renews the session and applies tx, in one transaction.
func (x *Session) Confirm(ctx context.Context, tx dcs.Txn) (dcs.Applied, error) {
	return x.backend.apply(ctx, x, tx)
}

// Close ends the session.
func (x *Session) Close(ctx context.Context) error {
	return x.backend.request(ctx, "close the session", func(ctx context.Context, c *pgx.Conn) error {
		_, err := c.Exec(ctx, "select dcs_end($1::uuid)", x.id)
		return err
	})
}

// queueAliveCheck adds the condition that the session is alive, in the store that granted it.
func (x *Session) queueAliveCheck(batch *pgx.Batch) {
	batch.Queue("select dcs_require(id = $1, $2) from dcs_store", x.storeID, codeOtherStore)
	batch.Queue("select dcs_require(exists (select from dcs_session where id = $1::uuid), $2)", x.id, codeSessionLost)
}
