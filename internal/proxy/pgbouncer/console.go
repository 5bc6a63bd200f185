package pgbouncer

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"
)

// commandTimeout bounds a login, and each command but PAUSE.
const commandTimeout = 5 * time.Second

// row is one line of a SHOW command, by column.
type row map[string]string

// console is one connection to PgBouncer's admin console, which is opened when it is needed.
type console struct {
	config *pgconn.Config
	// conn is driven here, because pgconn answers a cancelled context with a cancel request, which
	// PgBouncer may take for a RESUME.
	conn         *pgconn.HijackedConn
	isUnixSocket bool // of the last connection
}

// commandError is PgBouncer's refusal of a command. The connection stays usable.
type commandError struct{ error }

func (c *console) connect(ctx context.Context) error {
	if c.conn != nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, commandTimeout)
	defer cancel()
	conn, err := pgconn.ConnectConfig(ctx, c.config)
	if err == nil {
		c.conn, err = conn.Hijack()
	}
	if err != nil {
		return fmt.Errorf("connect to PgBouncer's console: %w", err)
	}
	c.isUnixSocket = c.conn.Conn.RemoteAddr().Network() == "unix"
	return nil
}

func (c *console) close() {
	if c.conn != nil {
		_ = c.conn.Conn.Close()
		c.conn = nil
	}
}

// run is runUntilDone with a timeout.
func (c *console) run(ctx context.Context, command string) ([]row, error) {
	ctx, cancel := context.WithTimeout(ctx, commandTimeout)
	defer cancel()
	return c.runUntilDone(ctx, command)
}

// runUntilDone runs a command. If the connection has broken since its last use, as by a restart of
// PgBouncer, it tries a new one.
func (c *console) runUntilDone(ctx context.Context, command string) ([]row, error) {
	for {
		isNew := c.conn == nil
		if err := c.connect(ctx); err != nil {
			return nil, err
		}
		rows, err := c.exchange(ctx, command)
		if err == nil {
			return rows, nil
		}
		if isNew || c.conn != nil || ctx.Err() != nil {
			return nil, fmt.Errorf("%s: %w", command, err)
		}
	}
}

// exchange sends a command and reads the answer. It closes a connection whose answer is missing: a
// PAUSE that another connection has resumed is never answered.
func (c *console) exchange(ctx context.Context, command string) ([]row, error) {
	socket := c.conn.Conn
	stop := context.AfterFunc(ctx, func() { _ = socket.SetDeadline(time.Now()) })
	rows, err := query(c.conn.Frontend, command)
	if !stop() || err != nil && !errors.As(err, &commandError{}) {
		c.close()
	}
	return rows, err
}

func query(f *pgproto3.Frontend, command string) (rows []row, refusal error) {
	f.Send(&pgproto3.Query{String: command})
	if err := f.Flush(); err != nil {
		return nil, err
	}
	var columns []string
	for {
		message, err := f.Receive()
		if err != nil {
			return nil, err
		}
		switch m := message.(type) {
		case *pgproto3.RowDescription:
			for _, field := range m.Fields {
				columns = append(columns, string(field.Name))
			}
		case *pgproto3.DataRow:
			r := row{}
			for i, value := range m.Values[:min(len(m.Values), len(columns))] {
				r[columns[i]] = string(value)
			}
			rows = append(rows, r)
		case *pgproto3.ErrorResponse:
			refusal = commandError{errors.New(m.Message)}
		case *pgproto3.ReadyForQuery:
			return rows, refusal
		}
	}
}

// quote writes a database's name for the console. In a file, PgBouncer refuses these quotes.
func quote(name string) string { return `"` + name + `"` }
