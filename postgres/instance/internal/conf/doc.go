// Package conf turns settings into postgresql.conf, pg_hba.conf, pg_ident.conf and the server's
// command line, for a primary or a standby. It omits and reports settings that the installed
// PostgreSQL rejects or cannot start with.
package conf

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/datadir"
)

// Files manages the configuration files of one server, and the settings behind them. Create it with
// New.
type Files struct {
	Config

	mu        sync.Mutex // guards what follows, and the files
	settings  postgres.Settings
	stream    Stream // a standby's upstream
	histories knownHistories

	changeCount atomic.Uint64 // counts the calls of Set
	validation  validation
	fallback    atomic.Pointer[startFallback]     // nil unless a start failed after the settings changed
	unchecked   atomic.Pointer[uncheckedByServer] // nil if the checks of the last Adapt have run
	// loadedLibraries is the value of session_preload_libraries that a server has last loaded.
	loadedLibraries atomic.Pointer[string]
	lastWritten     struct{ conf, hba, ident atomic.Pointer[[]string] } // see generatedFile

	standby  atomic.Bool // the files were written for a standby last
	closed   atomic.Bool // the server that runs keeps ordinary clients out
	held     atomic.Bool // it is closed, but standbys may stream
	restored atomic.Bool // it was restored from a backup and not opened yet
	// useEnglishMessages is set during a start, so that the reason of a failure can be matched in
	// the server's log. Once the server runs, it logs in the user's language again.
	useEnglishMessages atomic.Bool

	hasNewDefaults atomic.Bool // see readDefaults
	warnOfLocks    sync.Once
}

// Config is what stays the same for the life of the files.
type Config struct {
	Data      *datadir.Dir
	Dir       string // where the files are
	BaseName  string // of postgresql.conf, without its ending
	Custom    string // included instead of BaseName.base.conf, unless ""
	Scope     string // becomes cluster_name
	Listen    string // becomes listen_addresses
	Port      int
	Superuser string // the role that may connect to a closed server
	Log       *slog.Logger

	BootstrapHBA []string // lines for the pg_hba.conf of a new cluster

	Running func() bool                                                  // reports whether a server runs
	Query   func(ctx context.Context, query string) ([][]*string, error) // sends a query to that server
}

// New makes the files of a server with settings s. It writes none yet.
func New(c Config, s postgres.Settings) *Files { return &Files{Config: c, settings: s} }
