// Package replica makes the data directory a copy of another server's: by cloning it, or by
// rewinding what has diverged.
package replica

import (
	"log/slog"

	"github.com/tanist-ha/tanist/postgres/instance/internal/conf"
	"github.com/tanist-ha/tanist/postgres/instance/internal/datadir"
	"github.com/tanist-ha/tanist/postgres/instance/internal/divergedwal"
	"github.com/tanist-ha/tanist/postgres/instance/internal/hints"
	"github.com/tanist-ha/tanist/postgres/instance/internal/process"
	"github.com/tanist-ha/tanist/postgres/instance/internal/session"
)

// Copier clones and rewinds. All fields are required.
type Copier struct {
	Data   *datadir.Dir
	Server *process.Supervisor
	Conf   *conf.Files
	Roles  *session.Roles
	Hints  *hints.Server
	Log    *slog.Logger

	Discarded *divergedwal.Keeper
}
