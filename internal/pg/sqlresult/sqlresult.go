package sqlresult

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/tanist-ha/tanist/postgres"
)

// IsConnectionLost reports whether a connection was closed in the middle of a request.
func IsConnectionLost(err error) bool {
	return errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) ||
		errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.EPIPE)
}

// Row reads the columns of a row in order.
type Row struct {
	Cols []*string
	next int
	Err  error
}

// Text is the next column; "" for a null.
func (r *Row) Text() string {
	v := r.Cols[r.next]
	r.next++
	if v == nil {
		return ""
	}
	return *v
}

func (r *Row) fail(err error) {
	if err != nil {
		r.Err = errors.Join(r.Err, fmt.Errorf("column %d: %w", r.next, err))
	}
}

// Bool is the next column as a truth value.
func (r *Row) Bool() bool { return r.Text() == "t" }

// LSN is the next column as a position; 0 for a null.
func (r *Row) LSN() postgres.LSN {
	s := r.Text()
	if s == "" {
		return 0
	}
	l, err := postgres.ParseLSN(s)
	r.fail(err)
	return l
}

// Int is the next column as a number; 0 for a null.
func (r *Row) Int() int {
	s := r.Text()
	if s == "" {
		return 0
	}
	n, err := strconv.Atoi(s)
	r.fail(err)
	return n
}

// Time reads seconds since 1970 with a fraction.
func (r *Row) Time() *time.Time {
	s := r.Text()
	if s == "" {
		return nil
	}
	seconds, err := strconv.ParseFloat(s, 64)
	r.fail(err)
	t := time.UnixMicro(int64(seconds * 1e6)).UTC()
	return &t
}

// JSON reads the next column into a value; a null changes nothing.
func (r *Row) JSON(into any) {
	if s := r.Text(); s != "" {
		r.fail(json.Unmarshal([]byte(s), into))
	}
}

// ParseLSN parses a position from a JSON value. An empty string or null gives 0.
func (r *Row) ParseLSN(s string) postgres.LSN {
	if s == "" {
		return 0
	}
	l, err := postgres.ParseLSN(s)
	r.fail(err)
	return l
}

// Identity is the result of IDENTIFY_SYSTEM.
type Identity struct {
	SystemID string
	Timeline postgres.Timeline
	LSN      postgres.LSN
}

// History fetches the history of a timeline over a replication connection.
func History(ctx context.Context, conn postgres.Conn, t postgres.Timeline) (postgres.History, error) {
	text, err := HistoryFile(ctx, conn, t)
	if err != nil {
		return nil, err
	}
	return postgres.ParseHistory(text)
}

// HistoryFile is History, but returns the text of the file.
func HistoryFile(ctx context.Context, conn postgres.Conn, t postgres.Timeline) (string, error) {
	rows, err := conn.Query(ctx, fmt.Sprintf("TIMELINE_HISTORY %d", t))
	if err != nil {
		return "", err
	}
	return historyText(rows)
}

func historyText(rows [][]*string) (string, error) {
	if len(rows) != 1 || len(rows[0]) < 2 || rows[0][1] == nil {
		return "", errors.New("TIMELINE_HISTORY: unexpected result format")
	}
	return UnescapeBytea(*rows[0][1])
}

// HistoryOf reads the result of TIMELINE_HISTORY.
func HistoryOf(rows [][]*string) (postgres.History, error) {
	text, err := historyText(rows)
	if err != nil {
		return nil, err
	}
	return postgres.ParseHistory(text)
}

// Identify runs IDENTIFY_SYSTEM over a replication connection.
func Identify(ctx context.Context, conn postgres.Conn) (Identity, error) {
	rows, err := conn.Query(ctx, "IDENTIFY_SYSTEM")
	if err != nil {
		return Identity{}, err
	}
	return IdentityOf(rows)
}

// IdentityOf reads the result of IDENTIFY_SYSTEM.
func IdentityOf(rows [][]*string) (Identity, error) {
	if len(rows) != 1 || len(rows[0]) < 3 {
		return Identity{}, errors.New("IDENTIFY_SYSTEM: unexpected result format")
	}
	r := &Row{Cols: rows[0]}
	id := Identity{SystemID: r.Text(), Timeline: postgres.Timeline(r.Int()), LSN: r.LSN()}
	return id, r.Err
}

// UnescapeBytea reads bytes in the form \x68656c6c6f; other text is taken as it is, as some majors
// send it.
func UnescapeBytea(s string) (string, error) {
	digits, ok := strings.CutPrefix(s, `\x`)
	if !ok {
		return s, nil
	}
	raw, err := hex.DecodeString(digits)
	return string(raw), err
}

// Close ends a connection gracefully, with a short timeout.
func Close(conn postgres.Conn) {
	ctx, cancel := context.WithTimeout(context.Background(), 200*time.Millisecond)
	defer cancel()
	_ = conn.Close(ctx)
}

// Code returns the SQLSTATE of a server error, or "" for any other error.
func Code(err error) string {
	if se, ok := errors.AsType[*postgres.ServerError](err); ok {
		return se.Code
	}
	return ""
}

// InRecovery asks the server whether it is a standby.
func InRecovery(ctx context.Context, conn postgres.Conn) (bool, error) {
	rows, err := conn.Query(ctx, "SELECT pg_catalog.pg_is_in_recovery()")
	if err != nil {
		return false, err
	}
	if len(rows) != 1 || len(rows[0]) != 1 || rows[0][0] == nil {
		return false, errors.New("pg_is_in_recovery() returned no row")
	}
	return *rows[0][0] == "t", nil
}
