package session

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/tanist-ha/tanist/internal/pg/sqlresult"
	"github.com/tanist-ha/tanist/postgres"
)

// Connect opens a superuser connection to the local server, over the first route that works.
// statement is the statement timeout, or 0 for none.
func (d *LocalConn) Connect(ctx context.Context, statement time.Duration) (postgres.Conn, error) {
	record := d.beginLogin()
	routes := d.routes(d.Socket || d.Rules.Closed())
	conn, w, err := tryRoutes(ctx, routes, func(ctx context.Context, w route) (postgres.Conn, routeErrors) {
		conn, err := d.Roles.OpenSession(ctx, d.conninfo(d.Roles.Superuser, w, d.Roles.Database), statement)
		if err == nil {
			err = d.verifyOwnServer(ctx, w, conn)
		}
		if err != nil {
			return nil, routeErrors{d.explainLogin(w, err)}
		}
		return conn, nil
	})
	if err == nil {
		d.rememberRoute(w)
	}
	record(err)
	d.recordLogin(err)
	return conn, err
}

func (d *LocalConn) conninfo(c Role, w route, database string) postgres.Conninfo {
	return d.Roles.WithCurrentPassword(c).Conninfo(w.host, w.port, database)
}

// ConnectTo opens a raw session in another database of the local server, by the route that worked
// before.
func (d *LocalConn) ConnectTo(ctx context.Context, database string, statement time.Duration) (postgres.Conn, error) {
	in := d.lastRoute.Load()
	if in == nil {
		return nil, errors.New("no working connection to the server is known yet")
	}
	conninfo := d.conninfo(d.Roles.Superuser, in.route, database)
	conn, err := d.Roles.OpenRawSession(ctx, conninfo, statement)
	if err == nil {
		err = d.verifyOwnServer(ctx, in.route, conn)
	}
	if err != nil {
		return nil, fmt.Errorf("connect to database %s: %w", database, err)
	}
	return conn, nil
}

// Query sends one query over a connection of its own.
func (d *LocalConn) Query(ctx context.Context, query string) ([][]*string, error) {
	conn, err := d.Connect(ctx, ShortTimeout)
	if err != nil {
		return nil, err
	}
	defer sqlresult.Close(conn)
	return conn.Query(ctx, query)
}

// TrySocket logs in as the superuser over the Unix socket, and leaves.
func (d *LocalConn) TrySocket(ctx context.Context) error {
	w := route{host: d.SocketDir(), port: d.localPort()}
	if w.host == "" {
		return errors.New("the server is down, or has no socket")
	}
	to := QuickLogin.Set(d.conninfo(d.Roles.Superuser, w, d.Roles.Database))
	conn, err := d.Roles.OpenSession(ctx, to, ShortTimeout)
	if err == nil {
		sqlresult.Close(conn)
	}
	return err
}

// ConnectReplication opens a walsender connection to the local server.
func (d *LocalConn) ConnectReplication(ctx context.Context) (postgres.Conn, error) {
	routes := slices.DeleteFunc(d.routes(d.SocketRepl || d.Socket), func(w route) bool {
		return w.isIndirect && !d.isVerified(w) // a physical walsender cannot prove which server it belongs to
	})
	conn, _, err := tryRoutes(ctx, routes, d.openReplication)
	return conn, err
}

func (d *LocalConn) openReplication(ctx context.Context, w route) (_ postgres.Conn, failed routeErrors) {
	for _, c := range []Role{d.Roles.Replication, d.Roles.Superuser} {
		conn, err := d.Roles.OpenReplication(ctx, d.conninfo(c, w, "replication"))
		if err == nil {
			return conn, nil
		}
		failed = append(failed, &routeError{route: w, err: err})
		if isRouteIndependent(err) || ctx.Err() != nil {
			break
		}
	}
	return nil, failed
}

// localPort is the port of the server that runs, which may be another than the configured one until
// its next start.
func (d *LocalConn) localPort() int {
	if f := d.Server.ServerFile(); f != nil && f.Port != 0 {
		return f.Port
	}
	return d.Port
}

// SocketDir is the folder of the running server's socket, absolute; "" if it has none.
func (d *LocalConn) SocketDir() string {
	f := d.Server.ServerFile()
	if f == nil || f.SocketDir == "" {
		return ""
	}
	if filepath.IsAbs(f.SocketDir) {
		return f.SocketDir
	}
	return filepath.Join(d.Server.Data.Path, f.SocketDir)
}
