package pgmodel

import (
	"errors"
	"slices"
	"time"

	"github.com/tanist-ha/tanist/postgres"
)

// CrashUnflushed is like [Server.Crash] for a busy primary. Its last record was written, but
// neither flushed nor sent.
func (s *Server) CrashUnflushed(orphans bool) {
	if s.Writable() && !s.hasOrphans {
		s.write(recordPage)
		s.unflushed = s.set.lastRecordID
	}
	s.Crash(orphans)
}

// hasUnflushed reports whether a power cut would lose the last record. Each later one flushes it.
func (s *Server) hasUnflushed() bool {
	return s.unflushed != 0 && len(s.wal) > 0 && s.wal[len(s.wal)-1].id == s.unflushed
}

// loseUnflushed is what a power cut does to the WAL.
func (s *Server) loseUnflushed() {
	if s.hasUnflushed() {
		s.wal = slices.Clip(s.wal[:len(s.wal)-1])
	}
}

// FlushWAL is what an agent does before it sends the WAL of its stopped server.
func (s *Server) FlushWAL() { s.unflushed = 0 }

// Terminate is SIGTERM to all processes. The WAL senders exit at once, so no standby gets the
// shutdown checkpoint.
func (s *Server) Terminate() {
	if !s.acceptsConnections() {
		return
	}
	for _, o := range s.set.servers {
		if o.StreamsFrom(s) {
			o.streaming = false
		}
	}
	s.Interrupt()
}

// WALSource is a Caller that can download WAL for postgres.TaskFetchWAL.
type WALSource interface {
	// Download returns the server whose agent sends its WAL now.
	Download() (*Server, error)
}

// fetchWAL downloads the WAL that continues the standby's own, and then writes and replays it. The
// source may have been started or lost in between.
func (j *Job) fetchWAL() {
	s := j.s
	j.onPostmasterExit(func() { j.fail(errors.New("the server exited")) })
	j.after(2*time.Millisecond, 30*time.Millisecond, func() {
		source, ok := j.caller.(WALSource)
		if !ok {
			j.fail(errors.New("this node cannot fetch WAL"))
			return
		}
		from, err := source.Download()
		if err != nil {
			j.fail(err)
			return
		}
		wal, err := from.walAfter(s, postgres.Position{Timeline: j.task.Timeline, LSN: j.task.End})
		if err != nil || s.Faults.DiskFull {
			j.fail(errors.Join(errors.New("the WAL is not fetched"), err))
			return
		}
		j.after(2*time.Millisecond, 100*time.Millisecond+s.Faults.Slow, func() { j.installWAL(wal) })
	})
}

// walAfter returns the records up to end that follow the standby's, if both agree on its last one.
func (s *Server) walAfter(standby *Server, end postgres.Position) ([]Record, error) {
	if standby.walEnd() >= end.LSN {
		return nil, nil
	}
	last := slices.IndexFunc(s.wal, func(r Record) bool { return r.lsn == end.LSN && r.tl == end.Timeline })
	own := len(standby.wal)
	switch {
	case last < 0 || !s.hasWALFrom(standby.walEnd()):
		return nil, errors.New("the source lacks a segment")
	case own == 0 || own > last || standby.tl != end.Timeline || s.wal[own-1] != standby.wal[own-1]:
		return nil, errors.New("the downloaded WAL differs from this standby's")
	case s.hasUnflushed() && last == len(s.wal)-1:
		s.set.Broken("%s sends WAL to %s that it has not flushed", s.host.Name(), standby.host.Name())
	}
	return slices.Clone(s.wal[own : last+1]), nil
}

// installWAL adds the records that a WAL receiver has not brought meanwhile.
func (j *Job) installWAL(wal []Record) {
	s := j.s
	if !s.acceptsConnections() || !s.inRecovery {
		j.fail(errors.New("the server is not a running standby"))
		return
	}
	if s.tl != j.task.Timeline { // the WAL goes into files that the standby no longer reads
		j.fail(errors.New("the standby has followed another timeline meanwhile"))
		return
	}
	for _, r := range wal {
		if r.lsn > s.walEnd() {
			s.wal = append(s.wal, r)
		} else if !s.Has(r) {
			s.set.Broken("%s overwrites its WAL at %s with fetched WAL that differs", s.host.Name(), r.lsn)
		}
	}
	s.recovery.replayed = s.walEnd()
	s.replay()
	j.done(postgres.Outcome{})
}
