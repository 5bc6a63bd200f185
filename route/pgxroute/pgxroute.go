// Package pgxroute makes a pgx pool follow the primary of a cluster. Before a planned stop, the
// pool lets running transactions finish, and makes Acquire wait until the next primary runs.
//
// A caller that keeps a connection, as for LISTEN, uses up tanist.drain_timeout and gets one error.
// So does a transaction that takes longer than that, or that acquires a second connection.
package pgxroute

import (
	"context"
	"fmt"
	"net"
	"strconv"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/multitracer"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/tanist-ha/tanist/route"
)

// Configure adds hooks to pool, and follows the cluster in the background until ctx ends. Call it
// last before pgxpool.NewWithConfig: hooks and tracers that are already set keep working. Use the
// configuration for one pool only, and let ctx last as long as that pool.
//
// The primary's address replaces the host and port of the connection string. Those are used only if
// no member names a primary within cfg.HoldTimeout of the start. The TLS settings are those of the
// string's first host, and certificates are verified against the primary's host. So that must not
// be a Unix socket, which is the default: pgx ignores sslmode for it. With sslmode=verify-ca, set
// sslrootcert: without it, pgx demands a certificate for the string's first host.
func Configure(ctx context.Context, pool *pgxpool.Config, cfg route.Config) error {
	if err := cfg.Validate(); err != nil {
		return fmt.Errorf("follow the primary: %w", err)
	}
	if network, _ := pgconn.NetworkAddress(pool.ConnConfig.Host, pool.ConnConfig.Port); network == "unix" {
		return fmt.Errorf("follow the primary: the connection string's host is the socket in %s, for which pgx "+
			"ignores sslmode (hint: add host= with the address of any member)", pool.ConnConfig.Host)
	}
	g := newGate()
	g.hookConnect(pool)
	g.hookUse(pool)
	go func() {
		defer g.open()
		_ = route.Follow(ctx, cfg, g) // it fails only for an invalid cfg
	}()
	return nil
}

// hookConnect directs new connections. They count as in use until they are set up, because a stop
// would fail them too.
func (g *gate) hookConnect(pool *pgxpool.Config) {
	before, after, closing := pool.BeforeConnect, pool.AfterConnect, pool.BeforeClose
	pool.BeforeConnect = func(ctx context.Context, cfg *pgx.ConnConfig) error {
		c, err := g.admit(ctx)
		if err != nil {
			return err
		}
		err = direct(&cfg.Config, c.address)
		if err == nil && before != nil {
			err = before(ctx, cfg)
		}
		if err != nil {
			g.remove(c)
			return err
		}
		cfg.DialFunc = c.sockets.track(cfg.DialFunc)
		// The pool has no hook for an attempt that fails. cfg is a copy for this connection.
		if own := (connectTracer{g, c}); cfg.Tracer == nil {
			cfg.Tracer = own
		} else {
			cfg.Tracer = multitracer.New(cfg.Tracer, own)
		}
		return nil
	}
	pool.AfterConnect = func(ctx context.Context, conn *pgx.Conn) error {
		if after != nil {
			if err := after(ctx, conn); err != nil {
				g.remove(connectionOf(conn))
				return err
			}
		}
		g.release(connectionOf(conn))
		return nil
	}
	pool.BeforeClose = func(conn *pgx.Conn) {
		if closing != nil {
			closing(conn)
		}
		g.remove(connectionOf(conn))
	}
}

// hookUse holds callers, and counts the connections that they have.
func (g *gate) hookUse(pool *pgxpool.Config) {
	prepare, released := pool.PrepareConn, pool.AfterRelease
	//nolint:staticcheck // the pool ignores the deprecated hook once PrepareConn is set
	if old := pool.BeforeAcquire; prepare == nil && old != nil {
		prepare = func(ctx context.Context, conn *pgx.Conn) (bool, error) { return old(ctx, conn), nil }
	}
	pool.PrepareConn = func(ctx context.Context, conn *pgx.Conn) (bool, error) {
		c := connectionOf(conn)
		ok, err := g.acquire(ctx, c)
		if !ok || err != nil || prepare == nil {
			return ok, err
		}
		if ok, err = prepare(ctx, conn); !ok || err != nil {
			g.release(c)
		}
		return ok, err
	}
	pool.AfterRelease = func(conn *pgx.Conn) bool {
		defer g.release(connectionOf(conn))
		return released == nil || released(conn)
	}
}

// direct points cfg at address, unless that is empty. It keeps the first host's attempts, such as
// the two of sslmode=prefer. cfg is the pool's copy for one connection.
func direct(cfg *pgconn.Config, address string) error {
	if address == "" {
		return nil
	}
	host, portText, _ := net.SplitHostPort(address) // the port is empty after an error
	port, err := strconv.ParseUint(portText, 10, 16)
	if err != nil {
		return fmt.Errorf("read the primary's address %q: %w", address, err)
	}
	first := &pgconn.FallbackConfig{Host: cfg.Host, Port: cfg.Port, TLSConfig: cfg.TLSConfig}
	var attempts []*pgconn.FallbackConfig
	for _, f := range append([]*pgconn.FallbackConfig{first}, cfg.Fallbacks...) {
		if f.Host != cfg.Host || f.Port != cfg.Port {
			continue
		}
		secure := f.TLSConfig // not a clone: pgx finds the client certificate by this pointer
		if secure != nil && secure.ServerName == cfg.Host {
			secure.ServerName = host
		}
		attempts = append(attempts, &pgconn.FallbackConfig{Host: host, Port: uint16(port), TLSConfig: secure})
	}
	cfg.Host, cfg.Port, cfg.TLSConfig, cfg.Fallbacks = host, uint16(port), attempts[0].TLSConfig, attempts[1:]
	return nil
}

// dataKey finds the gate's record in a connection's custom data.
const dataKey = "tanist/pgxroute"

func connectionOf(conn *pgx.Conn) *connection {
	c, _ := conn.PgConn().CustomData()[dataKey].(*connection) // connectTracer has set it
	return c
}

// connectTracer tells the gate how one attempt to connect goes.
type connectTracer struct {
	gate *gate
	conn *connection
}

// TraceConnectStart does nothing.
func (connectTracer) TraceConnectStart(ctx context.Context, _ pgx.TraceConnectStartData) context.Context {
	return ctx
}

// TraceConnectEnd records the connection, or forgets the attempt.
func (t connectTracer) TraceConnectEnd(_ context.Context, end pgx.TraceConnectEndData) {
	if end.Err != nil {
		t.gate.remove(t.conn)
		return
	}
	pg := end.Conn.PgConn()
	pg.CustomData()[dataKey] = t.conn
	t.gate.setClosed(t.conn, pg.CleanupDone())
}

// TraceQueryStart does nothing. Every tracer must have it.
func (connectTracer) TraceQueryStart(ctx context.Context, _ *pgx.Conn, _ pgx.TraceQueryStartData) context.Context {
	return ctx
}

// TraceQueryEnd does nothing.
func (connectTracer) TraceQueryEnd(context.Context, *pgx.Conn, pgx.TraceQueryEndData) {}
