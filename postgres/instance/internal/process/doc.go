// Package process manages the server's processes: it starts a postmaster that outlives the agent,
// finds one that runs already, reports its exit, stops it cleanly, kills it, and sweeps away what a
// dead one has left. It sends no queries.
package process

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/background"
	"github.com/tanist-ha/tanist/postgres/instance/internal/datadir"
	"github.com/tanist-ha/tanist/postgres/instance/internal/hints"
)

// Supervisor manages the postmaster of one data directory. Create it with New.
type Supervisor struct {
	Config

	exits    chan postgres.Exit
	adoptMu  sync.Mutex
	current  atomic.Pointer[Run] // the postmaster that was last seen; Kill reads it without a lock
	stopping atomic.Int64        // pid of the postmaster that was told to stop last
	logBegin atomic.Int64        // offset in the server's log where the latest run begins
	kills    atomic.Uint64       // how often Kill was called
}

// Config is what a Supervisor needs.
type Config struct {
	Data       *datadir.Dir
	ConfigFile func() string // postgresql.conf
	LogFile    string        // receives the server's stderr; "inherit" uses the agent's
	Hints      *hints.Server
	Life       *background.Group
	Log        *slog.Logger
	Adopted    func() // called on finding a server that this agent did not start
}

// New creates a Supervisor. It does not look for a server yet.
func New(c Config) *Supervisor { return &Supervisor{Config: c, exits: make(chan postgres.Exit, 16)} }

// Launcher starts a server under a guard. See the interface of that name in package instance.
type Launcher interface {
	Command(argv []string) (path string, args []string)
	Attach(ctx context.Context, pid int) error
}
