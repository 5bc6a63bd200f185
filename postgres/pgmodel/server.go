package pgmodel

import (
	"fmt"
	"time"

	"github.com/tanist-ha/tanist/postgres"
)

// Server is one PostgreSQL server: a data directory, and a postmaster if one runs. [Set.Add] makes
// it.
type Server struct {
	Faults Faults

	host                Host
	set                 *Set
	boots               int // how often its machine has lost power
	promoteRequestedPID int // pid of the last postmaster that was asked to promote, as recorded in a file

	beside beside

	// What a restart finds.
	dir        postgres.DataDir
	unfinished postgres.TaskKind
	sysid      string
	wal        []Record
	unflushed  int // the id of a record that a crash has left unflushed
	// historyFiles are those in pg_wal. That of a skipped timeline number is empty.
	historyFiles    map[postgres.Timeline]postgres.History
	history         postgres.History  // that of tl
	tl              postgres.Timeline // of the end of the WAL
	state           postgres.ControlState
	checkpoint      postgres.LSN // where the latest checkpoint record starts
	controlTL       postgres.Timeline
	minRecovery     postgres.Position // how far it has to replay at least before it is consistent
	backup          *postgres.Position
	oldestSegment   postgres.LSN       // start of the oldest segment in pg_wal; earlier WAL is removed
	replaced        *postgres.Replaced // the mark of TaskMark
	isRewound       bool               // backup is the label of pg_rewind
	isFreshCopy     bool               // a clone or rewind that has never run; it may only start as a standby
	lacksSlots      bool               // such a copy has no slots, unless pg_rewind has changed nothing
	neverConsistent bool               // it is a copy that was never consistent
	refusedTarget   bool               // see RefusesTimeline
	standby         bool               // standby.signal
	upstream        string
	slot            string // on upstream
	application     string // the name to stream under; empty for the host's
	isNameTaken     bool   // a note beside the data directory
	sync            syncNames
	hasOwnWAL       bool // it was a primary, and has had no upstream since
	onlyPrimary     bool // target_session_attrs=primary

	// The running postmaster.
	pid         int
	inRecovery  bool
	target      postgres.Timeline // the recovery target timeline
	closed      bool
	primaryLost bool // see postgres.Task.PrimaryLost
	isHeld      bool // a restarted crashed primary that serves standbys, but no clients yet
	stopping    bool // clients are disconnected
	ready       bool
	readyAt     time.Time
	isUnopened  bool // a consistent standby that is not ready; see Faults.Overflow
	streaming   bool
	onExit      []func() // called when this postmaster has ended
	waitingRows []int    // rows whose commits wait for a synchronous standby; not visible here yet
	// unpromotablePID is a postmaster that must not be promoted, because it targets a timeline that
	// it has not reached.
	unpromotablePID int
	refusedAt       postgres.LSN // where its WAL ended then
	hasOrphans      bool         // the postmaster is dead, and its backends keep serving clients
	limits          connectionLimits
	inCrashRestart  bool      // the postmaster has ended all backends, and the server recovers
	retryAt         time.Time // when its WAL receiver connects again
	rejectsAgent    bool      // other clients are still accepted
	onConsistent    func()    // called when the starting standby is consistent; nil if none waits
	// blockedCheckpoint completes the shutdown checkpoint, which waits for the WAL sender of a
	// client that does not read. It is nil if nothing is blocked.
	blockedCheckpoint func()
	awaitsBackend     bool      // the shutdown waits for Faults.StuckBackend
	isArchiving       bool      // it has shut down, and its archiver is still working
	backlogEnds       time.Time // when the archiver is done
	endedAt           time.Time
	startedAt         time.Time
	recovery          recovery
	links             deadLinks
	disk              hungDisk
	unconfirmed       postgres.LSN // the end of the last commit that waits for a standby; 0 if none

	unarchived       time.Duration // time needed to archive the remaining WAL; 0 if none remains
	archiveAttempted bool          // an agent has tried to archive the remaining WAL
}

// Writable reports whether an ordinary client's commit would be acknowledged now.
func (s *Server) Writable() bool {
	return (s.hasOrphans || (s.acceptsConnections() && !s.inRecovery && !s.closed && !s.isHeld)) && !s.host.Frozen()
}

// acceptsConnections reports whether the server accepts connections, at least from its agent.
func (s *Server) acceptsConnections() bool { return s.pid != 0 && s.ready && !s.stopping }

// PID is the postmaster's pid, or 0 if none runs.
func (s *Server) PID() int { return s.pid }

// Orphaned reports whether the postmaster is dead, and backends that it has left continue
// answering.
func (s *Server) Orphaned() bool { return s.hasOrphans }

// Starting reports whether the server accepts no connections yet.
func (s *Server) Starting() bool { return !s.ready && !s.stopping }

// Stopping reports whether the clients were ended, and only the rest of a clean shutdown is left.
func (s *Server) Stopping() bool { return s.stopping && !s.awaitsBackend }

// Parting reports whether a primary has written its last checkpoint, and only sends and archives
// what is left.
func (s *Server) Parting() bool {
	return s.pid != 0 && s.stopping && s.state == postgres.ControlShutDown
}

// Ended is when the last postmaster exited.
func (s *Server) Ended() time.Time { return s.endedAt }

// StandbySince returns when the server began to accept connections, and whether it is a running
// standby.
func (s *Server) StandbySince() (time.Time, bool) {
	return s.readyAt, s.acceptsConnections() && s.inRecovery
}

// StreamsFrom reports whether the server receives the WAL of another.
func (s *Server) StreamsFrom(up *Server) bool { return s.streaming && s.upstream == up.host.Name() }

// ReplayPaused reports whether a standby has stopped replaying until it is started with larger
// settings.
func (s *Server) ReplayPaused() bool { return s.limits.paused }

// Unserved reports whether the server follows up, and lacks WAL or a history file that up does not
// have. It has to be reinitialized, because it is a new copy or its archive hangs.
func (s *Server) Unserved(up *Server) bool {
	isNew := s.onConsistent != nil || s.replaced != nil
	return (isNew || s.Faults.HungArchive) && s.upstream == up.host.Name() && s.NeedsWALRemovedBy(up)
}

// NeedsWALRemovedBy reports whether up lacks the WAL or history file that the server needs next.
func (s *Server) NeedsWALRemovedBy(up *Server) bool {
	return s.needsRemovedWAL(up, postgres.Task{Timeline: s.tl, End: s.walEnd()})
}

// String describes the full state, for debugging.
func (s *Server) String() string {
	return fmt.Sprintf("dir=%s pid=%d recovery=%v tl=%d end=%s up=%s streaming=%v",
		s.dir, s.pid, s.inRecovery, s.tl, s.walEnd(), s.upstream, s.streaming)
}

// Describe says what the server is, in a few words.
func (s *Server) Describe() string {
	switch {
	case s.dir != postgres.DataDirReady:
		return "data directory " + string(s.dir)
	case s.pid == 0:
		return fmt.Sprintf("down, timeline %d", s.tl)
	case s.Writable():
		return fmt.Sprintf("primary, timeline %d", s.tl)
	case s.inRecovery && s.streaming:
		return fmt.Sprintf("standby, timeline %d, streams from %s", s.tl, s.upstream)
	case s.inRecovery:
		return fmt.Sprintf("standby, timeline %d, does not stream", s.tl)
	}
	return fmt.Sprintf("primary, timeline %d, closed", s.tl)
}
