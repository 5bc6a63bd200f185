// Package archive archives the WAL that a stopped server left unarchived.
package archive

import (
	"log/slog"

	"github.com/tanist-ha/tanist/postgres/instance/internal/conf"
	"github.com/tanist-ha/tanist/postgres/instance/internal/datadir"
	"github.com/tanist-ha/tanist/postgres/instance/internal/process"
)

// Archiver archives in the place of a server that is down. All fields are required.
type Archiver struct {
	Data   *datadir.Dir
	Server *process.Keeper
	Conf   *conf.Files
	Log    *slog.Logger
}
