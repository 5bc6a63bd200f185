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
	"github.com/tanist-ha/tanist/postgres/instance/internal/datadir"
	"github.com/tanist-ha/tanist/postgres/instance/internal/hints"
	"github.com/tanist-ha/tanist/postgres/instance/internal/life"
)

// Keeper keeps the postmaster of one data directory. New makes one.
type Keeper struct {
	Config

	exits    chan postgres.Exit
	adoptMu  sync.Mutex
	current  atomic.Pointer[Run] // the postmaster that was last seen; Kill reads it without a lock
	stopping atomic.Int64        // pid of the postmaster that was told to stop last
	logBegin atomic.Int64        // where the lines of the run that was started last begin in the server's log
	kills    atomic.Uint64       // how often Kill was called
}

// Config is what a Keeper needs.
type Config struct {
	Data       *datadir.Dir
	ConfigFile string // postgresql.conf
	LogFile    string // takes the server's standard error; "inherit": the agent's own does
	Hints      *hints.About
	Life       *life.Life
	Log        *slog.Logger
	Adopted    func() // called when a server was found that somebody else has started
}

// New makes a Keeper. It looks for no server yet.
func New(c Config) *Keeper { return &Keeper{Config: c, exits: make(chan postgres.Exit, 16)} }

// Launcher puts a guard before a server; see the interface of that name in package instance.
type Launcher interface {
	Command(argv []string) (path string, args []string)
	Attach(ctx context.Context, pid int) error
}
