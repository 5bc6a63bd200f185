//go:build linux

package writers

import (
	"errors"

	"github.com/jackc/pgx/v5/pgconn"
)

// errAlone is a commit that the server has made and nobody has promised: the wait for a synchronous
// standby was cancelled. PostgreSQL calls that a success, with a warning.
var errAlone = errors.New("committed with a warning: perhaps on no standby")

// warned is the mark of a connection over which a warning came.
const warned = "warned"

func markWarning(conn *pgconn.PgConn, n *pgconn.Notice) {
	if n.SeverityUnlocalized == "WARNING" {
		conn.CustomData()[warned] = true
	}
}

// promised returns errAlone if a warning came since it was asked last.
func promised(conn *pgconn.PgConn) error {
	if conn.CustomData()[warned] == nil {
		return nil
	}
	delete(conn.CustomData(), warned)
	return errAlone
}
