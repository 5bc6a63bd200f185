package session

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/tanist-ha/tanist/internal/pg/sqlresult"
	"github.com/tanist-ha/tanist/postgres"
)

// Connect opens a superuser connection to the local server, over the first route that works.
// statement is the statement timeout, or 0 for none.
func (d *LocalConn) Connect(ctx context.Context, statement time.Duration) (postgres.Conn, error) {
	record := d.beginLogin()
	conn, err := d.tryRoutes(ctx, statement)
	record(err)
	d.recordLogin(err)
	return conn, err
}

func (d *LocalConn) tryRoutes(ctx context.Context, statement time.Duration) (postgres.Conn, error) {
	var failed routeErrors
	for _, w := range d.routes(d.Socket || d.Rules.Closed()) {
		conninfo := d.conninfo(d.Roles.Superuser, w, d.Roles.Database)
		conn, err := d.Roles.OpenSession(ctx, conninfo, statement)
		if err == nil {
			err = d.verifyOwnServer(ctx, w, conn)
		}
		if err == nil {
			d.rememberRoute(w)
			return conn, nil
		}
		why := d.explainLogin(w, err)
		if isRouteIndependent(why) {
			return nil, routeErrors{why} // the errors of earlier routes may be outdated
		}
		failed = append(failed, why)
		if ctx.Err() != nil {
			break
		}
	}
	return nil, failed
}

func (d *LocalConn) conninfo(c Role, w route, database string) postgres.Conninfo {
	return QuickLogin.Set(d.Roles.WithCurrentPassword(c).Conninfo(w.host, w.port, database))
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
	conn, err := d.Roles.OpenSession(ctx, d.conninfo(d.Roles.Superuser, w, d.Roles.Database), ShortTimeout)
	if err == nil {
		sqlresult.Close(conn)
	}
	return err
}

// ConnectReplication opens a walsender connection to the local server.
func (d *LocalConn) ConnectReplication(ctx context.Context) (postgres.Conn, error) {
	var failed routeErrors
	for _, w := range d.routes(d.SocketRepl || d.Socket) {
		if w.isIndirect && !d.isVerified(w) {
			continue // a physical walsender cannot prove which server it belongs to
		}
		for _, c := range []Role{d.Roles.Replication, d.Roles.Superuser} {
			conninfo := d.conninfo(c, w, "replication")
			conn, err := d.Roles.OpenReplication(ctx, conninfo)
			if err == nil {
				return conn, nil
			}
			why := &routeError{route: w, err: err}
			if isRouteIndependent(err) {
				return nil, routeErrors{why}
			}
			failed = append(failed, why)
			if ctx.Err() != nil {
				return nil, failed
			}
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
