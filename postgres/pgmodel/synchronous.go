package pgmodel

import (
	"slices"
	"time"

	"github.com/tanist-ha/tanist/postgres"
)

// syncNames is synchronous_standby_names: a server's processes read a new value one after the other.
type syncNames struct {
	written string // in postgresql.conf
	shown   string // to new sessions
	force   string // by which commits wait

	names postgres.SyncNames // force, parsed
}

// enforce lets commits wait by the value that is shown. One that cannot be parsed names nobody.
func (n *syncNames) enforce() {
	n.force = n.shown
	n.names, _ = postgres.ParseSyncNames(n.force)
}

// reloadTime is the longest time in which all processes of a server have read a new value.
const reloadTime = 100 * time.Millisecond

// SetSyncNames writes synchronous_standby_names, and reloads the server if it runs.
func (s *Server) SetSyncNames(value string) {
	s.sync.written = value
	if s.pid == 0 || value == s.sync.shown {
		return
	}
	pid := s.pid
	s.sync.shown = value
	s.host.Later(s.host.Between(0, reloadTime), func() {
		if s.pid == pid {
			s.sync.enforce()
		}
	})
}

// SyncNames is the value that new sessions are shown.
func (s *Server) SyncNames() string { return s.sync.shown }

// WaitsFor is the value by which commits wait.
func (s *Server) WaitsFor() string { return s.sync.force }

// readSyncNames is what a server does that starts.
func (s *Server) readSyncNames() {
	s.sync.shown = s.sync.written
	s.sync.enforce()
}

// applied is how far a standby has replayed what it has flushed.
func (s *Server) applied() postgres.LSN {
	if n := s.Faults.Unapplied; n > 0 && n < len(s.log) {
		return s.log[len(s.log)-1-n].lsn
	}
	return s.end()
}

// Acknowledges reports whether the client of a commit that ends at l gets its acknowledgement now.
func (s *Server) Acknowledges(l postgres.LSN) bool {
	names := s.sync.names
	if names.Num == 0 {
		return true
	}
	connected, have := 0, 0
	for _, name := range names.Names {
		o := s.set.server(name)
		if o == nil || !s.sendsTo(o) {
			continue
		}
		if connected++; names.Method == postgres.SyncFirst && connected > names.Num {
			break
		}
		if o.end() >= l {
			have++
		}
	}
	return have >= names.Num
}

func (s *Server) sendsTo(o *Server) bool {
	return o.pid != 0 && o.ready && !o.stopping && o.StreamsFrom(s)
}

// observeSync is what a look tells of synchronous replication.
func (s *Server) observeSync(f *postgres.SQLFacts) {
	f.SynchronousStandbyNames, f.SyncSettled = s.sync.shown, s.sync.shown == s.sync.force
	names := s.sync.names
	for _, o := range s.set.servers {
		if s.sendsTo(o) {
			name := o.host.Name()
			priority := slices.Index(names.Names, name) + 1
			f.Senders = append(f.Senders, postgres.Sender{Application: name, State: "streaming", Flush: o.end(), Replay: o.applied(),
				SyncPriority: priority, SyncState: syncState(names, priority)})
		}
	}
}

// syncState is what pg_stat_replication calls a standby with this priority.
func syncState(names postgres.SyncNames, priority int) string {
	switch {
	case priority == 0:
		return "async"
	case names.Method != postgres.SyncFirst:
		return "quorum"
	case priority <= names.Num:
		return "sync"
	}
	return "potential"
}
