package session

import (
	"errors"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/postgres"
)

// Login is the server's answer to a login of the agent. Each login counts, whatever its purpose.
type Login struct {
	Began    time.Time // zero: the running server has answered none
	Admitted bool
	// Failure is the error that any client would have got. It is nil if the login succeeded, or if
	// the server has turned away only the agent.
	Failure *postgres.ServerError

	postmaster postgres.Postmaster
}

// LastLogin returns the last answer of the server with that postmaster.
func (d *LocalConn) LastLogin(of postgres.Postmaster) Login {
	if l := d.lastLogin.Load(); l != nil && l.postmaster == of {
		return *l
	}
	return Login{}
}

// beginLogin returns the function that records the result of a login that begins now. A timeout or
// a lost connection is no answer, and neither is that of a server that starts or stops.
func (d *LocalConn) beginLogin() (record func(error)) {
	l := Login{Began: time.Now()}
	if r := d.Server.Last(); r != nil {
		l.postmaster = r.ID
	}
	return func(err error) {
		switch {
		case err == nil:
			l.Admitted = true
		case errors.As(err, &l.Failure) && lacksDatabaseFiles(l.Failure):
		case Refused(&loginError{err}):
			l.Failure = nil
		case !errors.As(err, &l.Failure), strings.HasPrefix(l.Failure.Code, classOperatorIntervention):
			return
		}
		d.lastLogin.Store(&l)
	}
}

// Classes of SQLSTATE.
const (
	classOperatorIntervention = "57"
	classSystemError          = "58"
	classInternalError        = "XX"
)

// IsServerDefect reports whether the failure comes from this server's files, memory or code. Other
// failures, such as a lack of resources, would follow the clients to another server.
func (l Login) IsServerDefect() bool {
	return l.Failure != nil && (lacksDatabaseFiles(l.Failure) ||
		strings.HasPrefix(l.Failure.Code, classSystemError) || strings.HasPrefix(l.Failure.Code, classInternalError))
}

// lacksDatabaseFiles reports whether the folder of the database, or its PG_VERSION, is missing.
// Those errors have the codes of a wrong name and a wrong setting, but unlike them a detail that
// names the folder (PostgreSQL source, postinit.c and miscinit.c).
func lacksDatabaseFiles(e *postgres.ServerError) bool {
	const invalidCatalogName, invalidParameterValue = "3D000", "22023"
	return (e.Code == invalidCatalogName || e.Code == invalidParameterValue) &&
		(strings.Contains(e.Detail, "base/") || strings.Contains(e.Detail, "pg_tblspc/"))
}
