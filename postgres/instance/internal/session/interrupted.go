package session

import (
	"context"
	"errors"
	"log/slog"
	"net"

	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/internal/pg/sqlresult"
	"github.com/tanist-ha/tanist/postgres"
)

// LogFailure logs that a request to a server has failed, and is left to be repeated later. That is
// no warning if a stop has interrupted it: of that server, or of the work that ctx belongs to. A
// stop is planned, or has a report of its own.
func LogFailure(ctx context.Context, log *slog.Logger, message string, err error, attrs ...any) {
	level := slog.LevelWarn
	if errors.Is(ctx.Err(), context.Canceled) || isServerGone(err) {
		level, message = slog.LevelInfo, message+": a stop has interrupted that"
	}
	log.Log(ctx, level, message, append(attrs, "error", err)...)
}

// isServerGone reports whether err is what a client gets from a server that stops, or has stopped.
func isServerGone(err error) bool {
	switch sqlresult.Code(err) {
	case postgres.CodeAdminShutdown, postgres.CodeCrashShutdown, postgres.CodeCannotConnectNow:
		return true
	case "":
		return sqlresult.IsConnectionLost(err) || errors.Is(err, net.ErrClosed) || errors.Is(err, unix.ECONNREFUSED)
	}
	return false
}
