package session

import (
	"errors"
	"slices"

	"github.com/tanist-ha/tanist/internal/pg/sqlresult"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/process"
)

// An error response proves that the server is alive. Errors are classified by SQLSTATE, because the
// texts are translated.

// loginError means that no session could be opened.
type loginError struct{ err error }

func (e *loginError) Error() string { return e.err.Error() }
func (e *loginError) Unwrap() error { return e.err }

// WrapLoginError marks err as a failure to open a session.
func WrapLoginError(err error) error { return &loginError{err} }

// loginRejectionCodes mean that a server rejects this login but accepts others. The server sends
// them only after it has checked that it accepts connections at all.
var loginRejectionCodes = []string{
	postgres.CodeInvalidAuth, postgres.CodeInvalidPassword, postgres.CodeTooManyConnections,
	postgres.CodeInsufficientPrivilege,
	postgres.CodeUndefinedDatabase, postgres.CodeNotAccepting,
}

// Refused reports whether an observation failed because the server rejected the agent while it
// accepts other clients.
func Refused(err error) bool {
	var login *loginError
	var failure *postgres.ServerError
	return errors.As(err, &login) && (slices.Contains(loginRejectionCodes, sqlresult.Code(err)) || LockedOut(err) ||
		errors.As(err, &failure) && lacksDatabaseFiles(failure))
}

// AcceptingDespite derives whether the server accepts connections from the error of an observation,
// or from postmaster.pid if there was no response.
func AcceptingDespite(err error, status string) postgres.Accepting {
	switch code := sqlresult.Code(err); {
	case code == postgres.CodeCannotConnectNow, code == postgres.CodeAdminShutdown, code == postgres.CodeCrashShutdown:
		return postgres.AcceptingStarting // or stopping: it takes no writes
	case code != "":
		return postgres.AcceptingYes
	case status == process.StatusStarting:
		return postgres.AcceptingStarting
	case status == process.StatusReady && LockedOut(err):
		return postgres.AcceptingYes // its certificate keeps the agent out
	}
	return postgres.AcceptingNo
}

// EndedByServer reports whether a request over a session that had served before failed because the
// server has closed the session.
func EndedByServer(err error) bool {
	switch sqlresult.Code(err) {
	case "", postgres.CodeAdminShutdown, postgres.CodeCrashShutdown:
		return true
	}
	return false
}
