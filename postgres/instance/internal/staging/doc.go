// Package staging prepares a second data directory beside the member's own, while the member's
// server keeps running. It restores a backup there, replays the archive in a private server, and
// checks the result. For a restore of the whole cluster it then exchanges the two directories.
// [Backups] takes those backups, with the same tools.
//
// The private server listens only on a socket in a directory of the agent. It reads none of the
// backup's configuration files, archives nothing, and runs no background workers.
package staging

import (
	"context"
	"log/slog"
	"sync"

	"github.com/tanist-ha/tanist/internal/restore"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/background"
	"github.com/tanist-ha/tanist/postgres/instance/internal/conf"
	"github.com/tanist-ha/tanist/postgres/instance/internal/datadir"
	"github.com/tanist-ha/tanist/postgres/instance/internal/session"
)

// Stager implements restore.Service.
type Stager struct {
	Data      *datadir.Dir // the member's own
	Conf      *conf.Files
	Roles     *session.Roles
	LocalConn *session.LocalConn
	// MakeRoles gives the agent's roles their present passwords.
	MakeRoles func(context.Context, postgres.Conn) error
	Name      string // of the member
	Host      string // at which a backup server reaches this machine
	Life      *background.Group
	Log       *slog.Logger
	// Cluster is set before the first request.
	Cluster restore.Cluster

	changing sync.Mutex              // held by Begin and Discard; guards the next three
	waiting  *job                    // a standby's, whose copy is in the workspace until Branch
	cancel   context.CancelCauseFunc // ends the last job; nil if there was none
	ended    chan struct{}           // closed when that job has cleaned up

	renaming sync.Mutex // held by Switch, and while a directory is made unusable for it

	mu        sync.Mutex // guards the next three
	status    restore.Status
	purpose   restore.Purpose   // of the last job
	passwords session.Passwords // when the last job began
}
