// Package archive archives the WAL that a stopped server left unarchived: at once, or in the
// background from a folder outside of the data directory. After a promotion it adds what the former
// leader did not archive, and skips a .partial file that blocks PostgreSQL's archiver.
package archive

import (
	"log/slog"
	"sync"
	"sync/atomic"

	"github.com/tanist-ha/tanist/postgres/instance/internal/background"
	"github.com/tanist-ha/tanist/postgres/instance/internal/conf"
	"github.com/tanist-ha/tanist/postgres/instance/internal/datadir"
	"github.com/tanist-ha/tanist/postgres/instance/internal/process"
)

// Archiver archives in the place of a server that is down or a standby. All exported fields are
// required.
type Archiver struct {
	Data   *datadir.Dir
	Server *process.Supervisor
	Conf   *conf.Files
	Life   *background.Group
	Log    *slog.Logger

	backlog backlog
	gaps    gaps
	partial partialSkip

	fetching  sync.Mutex  // held while restore_command runs
	isResumed atomic.Bool // the note of an earlier promotion needs no more attention
}
