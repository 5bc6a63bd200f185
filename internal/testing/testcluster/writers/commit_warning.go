//go:build linux

package writers

import (
	"errors"

	"github.com/jackc/pgx/v5/pgconn"
)

// errUnreplicatedCommit is a local commit whose wait for a synchronous standby was cancelled.
// PostgreSQL reports it as a success with a warning.
var errUnreplicatedCommit = errors.New("committed with a warning: perhaps on no standby")

// warnedKey marks a connection that has received a warning, in its CustomData.
const warnedKey = "warned"

func markWarning(conn *pgconn.PgConn, n *pgconn.Notice) {
	if n.SeverityUnlocalized == "WARNING" {
		conn.CustomData()[warnedKey] = true
	}
}

// takeWarning returns errUnreplicatedCommit if a warning has arrived since the last call.
func takeWarning(conn *pgconn.PgConn) error {
	if conn.CustomData()[warnedKey] == nil {
		return nil
	}
	delete(conn.CustomData(), warnedKey)
	return errUnreplicatedCommit
}
