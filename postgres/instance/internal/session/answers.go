package session

import (
	"errors"
	"slices"

	"github.com/tanist-ha/tanist/internal/server/answer"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/process"
)

// An error that a server answers with is not its silence. What it means is told by its SQLSTATE:
// the texts are translated.

// loginError says that no session came about.
type loginError struct{ err error }

func (e *loginError) Error() string { return e.err.Error() }
func (e *loginError) Unwrap() error { return e.err }

// NotIn marks err as a failure to open a session.
func NotIn(err error) error { return &loginError{err} }

// atTheDoor are the refusals of a login by a server that lets others in. All of them come after it
// has found that it takes connections at all.
var atTheDoor = []string{
	postgres.CodeInvalidAuth, postgres.CodeInvalidPassword, postgres.CodeTooManyConnections, postgres.CodeInsufficientPrivilege,
	postgres.CodeUndefinedDatabase, postgres.CodeNotAccepting,
}

// Refused reports whether an observation failed because the server rejected the agent while it
// accepts other clients.
func Refused(err error) bool {
	var login *loginError
	return errors.As(err, &login) && (slices.Contains(atTheDoor, answer.Code(err)) || LockedOut(err))
}

// AcceptingDespite judges by the error of an observation, and by postmaster.pid if nothing
// answered.
func AcceptingDespite(err error, status string) postgres.Accepting {
	switch code := answer.Code(err); {
	case code == postgres.CodeCannotConnectNow || code == postgres.CodeAdminShutdown || code == postgres.CodeCrashShutdown:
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
	switch answer.Code(err) {
	case "", postgres.CodeAdminShutdown, postgres.CodeCrashShutdown:
		return true
	}
	return false
}
