// Package datadir manages the files of a data directory, whether or not a server runs on it: what
// state it is in, what was being done to it, pg_control, the histories of timelines, and how it is
// made empty. Beside the directory are a lock against a second agent and a marker of unfinished
// work.
package datadir

import (
	"log/slog"
	"os"
	"sync"
	"sync/atomic"

	"github.com/tanist-ha/tanist/postgres/instance/internal/program"
)

// Dir is one data directory.
type Dir struct {
	Path      string // absolute
	StateDir  string // location of the files that are kept outside the data directory
	Displaced bool   // StateDir is a substitute for the parent of Path
	Major     int    // of the installed programs
	Programs  *program.Set
	Log       *slog.Logger

	lockMu sync.Mutex             // guards lock
	lock   *os.File               // nil: nobody is kept out
	real   atomic.Pointer[string] // Path as the kernel names it; nil: not looked up yet

	filling atomic.Bool // what appears in it is made by us

	toldOfAttribute atomic.Bool // the log has said that the marker has no copy
}
