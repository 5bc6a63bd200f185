// Package datadir manages the files of a data directory, whether or not a server runs on it: its
// state, interrupted work, pg_control, timeline histories, and emptying it. Next to the directory
// it keeps a lock against a second agent and a marker of unfinished work.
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
	Path       string // absolute
	StateDir   string // location of the files that are kept outside the data directory
	Displaced  bool   // StateDir is a substitute for the parent of Path
	Configured int    // the major version of the programs until others are chosen; see Major
	Programs   *program.Set
	Log        *slog.Logger

	choosing sync.Mutex   // held while the programs are chosen
	chosen   atomic.Int32 // their major version; 0 for Configured
	isOther  bool         // it was made by At

	lockMu sync.Mutex             // guards lock
	lock   *os.File               // nil while unlocked
	real   atomic.Pointer[string] // Path with links resolved; nil until looked up

	lastHistory atomic.Pointer[historyFile] // see ReadHistory

	hasWarnedOfFormat atomic.Bool

	leftoverMu    sync.Mutex  // held while leftoverNote is changed
	leftoverFails atomic.Bool // the last change has failed, and was logged

	startTimeline atomic.Uint32 // see NoteStandbyStart

	tablespaces tablespaceWatch

	filling atomic.Bool // the agent is creating files in the directory

	warnedAboutAttribute atomic.Bool // the failure to copy the marker was logged
}
