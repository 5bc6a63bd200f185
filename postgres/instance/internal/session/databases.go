package session

import (
	"context"
	"fmt"
	"time"

	"github.com/tanist-ha/tanist/internal/pg/sqlresult"
	"github.com/tanist-ha/tanist/postgres"
)

// The name of a database has the bytes of whichever encoding it was created from, and a login must
// repeat those bytes. Other names may have no equivalent in UTF8. So sessions that pass names back
// to the server do not convert them.

// OpenRawSession is OpenSession without conversion of text.
func (r *Roles) OpenRawSession(
	ctx context.Context, to postgres.Conninfo, statement time.Duration,
) (postgres.Conn, error) {
	return r.openSession(ctx, to, statement, "SQL_ASCII")
}

// Databases lists those that accept connections, template1 first. conn must be a raw session.
func Databases(ctx context.Context, conn postgres.Conn) (names []string, err error) {
	rows, err := conn.Query(ctx, `SELECT datname FROM pg_database WHERE datallowconn AND datconnlimit <> -2
		ORDER BY datname <> 'template1', datname`)
	if err != nil {
		return nil, fmt.Errorf("list the databases: %w", err)
	}
	for _, row := range rows {
		names = append(names, *row[0])
	}
	return names, nil
}

// ConnectRaw is Connect without conversion of text, and without a statement timeout.
func (d *LocalConn) ConnectRaw(ctx context.Context) (postgres.Conn, error) {
	conn, err := d.Connect(ctx, NoTimeout)
	if err != nil {
		return nil, err
	}
	if err := conn.Exec(ctx, "SET client_encoding = 'SQL_ASCII'"); err != nil {
		sqlresult.Close(conn)
		return nil, err
	}
	return conn, nil
}

// Databases lists those that ConnectTo can reach.
func (d *LocalConn) Databases(ctx context.Context) ([]string, error) {
	conn, err := d.ConnectRaw(ctx)
	if err != nil {
		return nil, err
	}
	defer sqlresult.Close(conn)
	return Databases(ctx, conn)
}
