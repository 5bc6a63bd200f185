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

	host  Host
	set   *Set
	asked int // pid of the postmaster that was told to promote last: a file says so

	// What a restart finds.
	dir        postgres.DataDir
	unfinished postgres.TaskKind
	sysid      string
	log        []Record
	// the history files in pg_wal; that of a number that was skipped is empty
	files       map[postgres.Timeline]postgres.History
	history     postgres.History  // that of tl
	tl          postgres.Timeline // of the end of the log
	state       postgres.ControlState
	checkpoint  postgres.LSN // where the latest checkpoint record starts
	controlTL   postgres.Timeline
	minRecovery postgres.Position // how far it has to replay at least before it is consistent
	backup      *postgres.Position
	oldest      postgres.LSN // begin of the oldest segment in pg_wal; what lies before it is gone
	copied      bool         // a clone or rewind has made it, and it has never run: it may be started as a standby only
	incomplete  bool         // it is a copy that was never consistent
	standby     bool         // standby.signal
	upstream    string
	slot        string // on upstream
	sync        syncNames
	onlyPrimary bool // target_session_attrs=primary

	// The running postmaster.
	pid        int
	inRecovery bool
	target     postgres.Timeline // that recovery goes for
	closed     bool
	shut       bool // a primary that has crashed: standbys stream from it, and no client is let in yet
	stopping   bool // clients are gone
	ready      bool
	readyAt    time.Time
	streaming  bool
	gone       []func() // what those do who wait for this postmaster, when it has died
	waiting    []int    // rows whose commits wait for a synchronous standby: they are not seen here yet
	// pid of the postmaster that must not be promoted: it goes for a timeline that it has not
	// reached
	astray  int
	orphans bool // the postmaster is dead, and its backends go on answering
	room    room
	anew    bool      // the postmaster lives, and has ended all backends: the server recovers
	retryAt time.Time // when its WAL receiver connects again
	refuses bool      // the agent, and nobody else
	awaited func()    // what is done when the standby is consistent; nil: nobody waits for that
	// the last checkpoint, which waits for the WAL sender of a client that does not read; nil: it
	// does not
	held        func()
	archives    bool      // it has shut down, and its archiver works on
	backlogEnds time.Time // when that is done
	endedAt     time.Time
	startedAt   time.Time
	recovery    recovery
	links       deadLinks
	unconfirmed postgres.LSN // the end of the last commit that waits for a standby; 0: none does

	unarchived time.Duration // what it has left to archive takes so long; 0: nothing is left
	tried      bool          // an agent has tried to archive that
}

// Writable reports whether an ordinary client's commit would be acknowledged now.
func (s *Server) Writable() bool {
	return (s.orphans || (s.serves() && !s.inRecovery && !s.closed && !s.shut)) && !s.host.Frozen()
}

// serves reports whether the server lets clients in, its agent at least.
func (s *Server) serves() bool { return s.pid != 0 && s.ready && !s.stopping }

// PID is the postmaster's; 0: none runs.
func (s *Server) PID() int { return s.pid }

// Orphaned reports whether the postmaster is dead, and backends that it has left continue
// answering.
func (s *Server) Orphaned() bool { return s.orphans }

// Starting reports whether the server accepts no connections yet.
func (s *Server) Starting() bool { return !s.ready && !s.stopping }

// Stopping reports whether the clients were ended, and only the rest of a clean shutdown is left.
func (s *Server) Stopping() bool { return s.stopping }

// Parting reports whether a primary has written its last checkpoint, and only sends and archives
// what is left.
func (s *Server) Parting() bool {
	return s.pid != 0 && s.stopping && s.state == postgres.ControlShutDown
}

// Ended is when the last postmaster exited.
func (s *Server) Ended() time.Time { return s.endedAt }

// StandbySince is when a running standby has begun to answer; false: it is none.
func (s *Server) StandbySince() (time.Time, bool) { return s.readyAt, s.serves() && s.inRecovery }

// StreamsFrom reports whether the server receives the WAL of another.
func (s *Server) StreamsFrom(up *Server) bool { return s.streaming && s.upstream == up.host.Name() }

// ReplayPaused reports whether a standby has stopped replaying until it is started with larger
// settings.
func (s *Server) ReplayPaused() bool { return s.room.paused }

// Unserved reports whether the server is being started as a standby of up, cannot become
// consistent, and lacks part of the WAL that up does not have any more: it has to be reinitialized.
func (s *Server) Unserved(up *Server) bool {
	return s.awaited != nil && s.upstream == up.host.Name() && !up.keeps(s.end())
}

// String describes the full state, for debugging.
func (s *Server) String() string {
	return fmt.Sprintf("dir=%s pid=%d recovery=%v tl=%d end=%s up=%s streaming=%v", s.dir, s.pid, s.inRecovery, s.tl, s.end(), s.upstream, s.streaming)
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
