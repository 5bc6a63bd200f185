// Package session connects the agent to servers: its roles and their passwords, its session
// settings, and the routes to its own server.
package session

import (
	"log/slog"
	"sync/atomic"

	"github.com/tanist-ha/tanist/postgres/instance/internal/background"
	"github.com/tanist-ha/tanist/postgres/instance/internal/process"
)

// LocalConn connects to the agent's own server. All exported fields are required.
type LocalConn struct {
	Roles  *Roles
	Server *process.Supervisor
	Rules  Rules

	Listen             string // listen_addresses
	Port               int    // as configured; the server that runs may have another one
	ConnectHost        string // the address that others connect to; "": none
	ConnectPort        int
	Socket, SocketRepl bool // prefer the Unix socket, for all connections or for those of replication

	Life *background.Group
	Log  *slog.Logger

	lastRoute atomic.Pointer[verifiedRoute] // the route of the last successful login
	lastLogin atomic.Pointer[Login]
	lockout   atomic.Pointer[lockout]
}

// Rules describes the server's access rules.
type Rules interface {
	// Closed reports whether the server keeps ordinary clients out.
	Closed() bool
	// LoginRules reports where pg_hba.conf is, and whether the server accepts TLS.
	LoginRules() (path string, tls bool)
}
