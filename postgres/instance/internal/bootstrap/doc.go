// Package bootstrap bootstraps a new cluster: its data directory, a server that only the agent can
// log in to, and its roles.
package bootstrap

import (
	"context"
	"log/slog"

	"github.com/tanist-ha/tanist/postgres/instance/internal/conf"
	"github.com/tanist-ha/tanist/postgres/instance/internal/datadir"
	"github.com/tanist-ha/tanist/postgres/instance/internal/process"
	"github.com/tanist-ha/tanist/postgres/instance/internal/session"
)

// Bootstrapper bootstraps clusters. All fields are required.
type Bootstrapper struct {
	Data      *datadir.Dir
	Server    *process.Supervisor
	Conf      *conf.Files
	Roles     *session.Roles
	LocalConn *session.LocalConn
	Log       *slog.Logger
	// FeedWAL runs an archive recovery, and fails if an error of the archive has ended it early.
	FeedWAL func(ctx context.Context, replay func() error) error

	Method        *Method  // nil: initdb
	InitDB        []string // options for initdb
	Users         []User
	PostBootstrap string // command, run with a connection string as its last argument
}

// User is a role that users want in the new cluster.
type User struct {
	Name     string
	Password string
	Options  []string // as in CREATE ROLE
}
