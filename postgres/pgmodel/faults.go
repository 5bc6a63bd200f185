package pgmodel

import (
	"time"

	"github.com/tanist-ha/tanist/postgres"
)

// Faults are what goes wrong on a server's host for as long as they are set.
type Faults struct {
	// This many of the next tasks of their kind fail. A stop that has a deadline is not one of
	// them.
	Starts, Stops, Promotes, Rewinds int
	// PrePromotes is the number of upcoming promotions that the user's command forbids: the server
	// is not asked for them.
	PrePromotes int
	// Hang makes a stop that is one of Stops and has a deadline do nothing until then; the server
	// is killed at the deadline.
	Hang bool

	Slow           time.Duration // added to each start, stop, clone and rewind
	Checkpoint     time.Duration // duration of a checkpoint on request
	BeforeStop     time.Duration // duration of the user's script at the start of a planned stop
	LastCheckpoint time.Duration // duration of the checkpoint at the end of a stop
	LatePromote    time.Duration // how long the startup process takes to act on a promotion request
	// Redo is how many bytes of WAL a crash recovery would replay. The model's own WAL is tiny.
	Redo uint64
	// Unapplied is how many of its newest records a standby has flushed but not replayed. A
	// promotion replays them.
	Unapplied int
	// Reread is how long a restarted standby reports a lower bound of its position, and receives
	// nothing.
	Reread time.Duration
	// Overflow is a transaction with more than 64 subtransactions in the WAL. A standby that starts
	// meanwhile admits nobody.
	Overflow bool
	// HungClient is an asynchronous replication client that does not read. It holds up the last
	// checkpoint.
	HungClient bool
	Backlog    time.Duration // what the archiver still has to do when the server has shut down
	// HungArchive is a restore_command that does not return. It holds up the start of a standby,
	// and a promotion, and keeps a standby that has no stream from connecting.
	HungArchive bool
	// HungCheckpoint keeps the command CHECKPOINT from returning. A shutdown checkpoint still ends.
	HungCheckpoint bool
	// StuckBackend is a backend that ignores a fast shutdown, which never reaches its checkpoint.
	StuckBackend bool
	// DiskFull makes starts, clones and rewinds fail. A promotion ends the server before it has
	// removed standby.signal. A primary that runs still has room in its present WAL file.
	DiskFull bool
	// LacksLocale makes a running server report that it cannot open one of its databases.
	LacksLocale bool
	// HungDisk holds up a start, a promotion and every checkpoint. Commits go on, as if pg_wal were
	// on another disk. [Server.HangDisk] sets it.
	HungDisk bool
	// LateRetransmission keeps the WAL sender of a standby that loses power, until its timeout. It
	// holds that standby's slot meanwhile.
	LateRetransmission bool
	// RefusesSessions makes each new session fail, also for replication. Those that exist work.
	RefusesSessions bool
	// Namesake is the name of a member of the server's own cluster, for which it keeps a slot. A
	// member of another cluster has that name too.
	Namesake string
}

// CatchUp completes work that was delayed by faults that are over.
func (s *Server) CatchUp() {
	s.Release()
	if s.isArchiving {
		s.Kill()
	}
	s.unarchived = min(s.unarchived, archiveStep)
}

// EndBackends makes the server restart, as it does when one of its backends has died. The
// postmaster ends all connections, including those of standbys, and recovers from the WAL. Nothing
// is lost. It returns false if the server runs no backends.
func (s *Server) EndBackends() bool {
	if !s.acceptsConnections() || s.closed {
		return false
	}
	pid := s.pid
	s.ready, s.inCrashRestart, s.streaming, s.recovery, s.unconfirmed = false, true, false, recovery{}, 0
	s.links = deadLinks{}
	if !s.inRecovery {
		s.state = postgres.ControlCrashRecovery
	}
	takes := s.host.Between(20*time.Millisecond, time.Second)
	for _, o := range s.set.servers {
		if o.StreamsFrom(s) {
			// wal_retrieve_retry_interval
			o.streaming, o.retryAt = false, s.host.Now().Add(takes+s.host.Between(0, time.Second))
		}
	}
	s.host.Later(takes, func() {
		if s.pid != pid || !s.inCrashRestart {
			return
		}
		s.ready, s.inCrashRestart, s.readyAt = true, false, s.host.Now()
		if !s.inRecovery {
			s.writeCheckpoint()
			s.state = postgres.ControlInProduction
		}
	})
	return true
}

// Refuse lets the server refuse the logins of its agent, and nobody else's, or accept them again.
func (s *Server) Refuse(yes bool) { s.rejectsAgent = yes }

// StopByHand is a clean shutdown by an operator on the host.
func (s *Server) StopByHand() {
	if s.acceptsConnections() {
		s.shutDown()
	}
	s.Kill()
}

// Crash ends the postmaster as SIGKILL does; its backends may live on, and continue answering their
// clients.
func (s *Server) Crash(orphans bool) {
	s.exit()
	s.hasOrphans = orphans
}

// PowerOff ends every process.
func (s *Server) PowerOff() {
	for _, o := range s.set.servers {
		if o == s || o.StreamsFrom(s) {
			o.loseLink()
		}
	}
	if up := s.set.server(s.upstream); up != nil {
		up.keepSenderOf(s)
	}
	s.hasOrphans = false
	s.exit()
	s.loseUnflushed()
	s.links.poweredOff = true
	s.boots++
}

// Interrupt is what SIGINT does: the clients end, and the server ends after its checkpoint.
func (s *Server) Interrupt() {
	if s.stopping {
		return
	}
	pid := s.pid
	s.stopping = true
	s.lastCheckpoint(func() {
		s.shutDown()
		s.exitAfterArchiving(pid)
	})
}

// Sweep ends the backends that a dead postmaster has left.
func (s *Server) Sweep() {
	if !s.set.Unswept {
		s.hasOrphans = false
	}
}

// PromoteByHand makes a standby a primary at once, even if another primary runs.
func (s *Server) PromoteByHand() error { return s.promote(0) }
