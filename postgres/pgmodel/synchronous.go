package pgmodel

import (
	"slices"
	"time"

	"github.com/tanist-ha/tanist/postgres"
)

// syncNames is synchronous_standby_names: a server's processes read a new value one after the
// other.
type syncNames struct {
	written   string // in postgresql.conf
	shown     string // to new sessions
	effective string // the value that commits wait for

	names postgres.SyncNames // effective, parsed
}

// enforce puts the shown value into effect for commits. A value that cannot be parsed names no
// standby.
func (n *syncNames) enforce() {
	n.effective = n.shown
	n.names, _ = postgres.ParseSyncNames(n.effective)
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

// WaitsFor is the value that is in effect for commits.
func (s *Server) WaitsFor() string { return s.sync.effective }

// readSyncNames loads the value at the start of the server.
func (s *Server) readSyncNames() {
	s.sync.shown = s.sync.written
	s.sync.enforce()
}

// Acknowledges reports whether the client of a commit that ends at l gets its acknowledgement now.
func (s *Server) Acknowledges(l postgres.LSN) bool {
	names := s.sync.names
	if names.Num == 0 {
		return true
	}
	connected, have := 0, 0
	for _, name := range names.Names {
		flush, _, sends := s.sendsTo(s.set.server(name))
		if !sends {
			continue
		}
		if connected++; names.Method == postgres.SyncFirst && connected > names.Num {
			break
		}
		if flush >= l {
			have++
		}
	}
	return have >= names.Num
}

// sendsTo reports whether the server has a WAL sender for o, and what o has confirmed to it.
func (s *Server) sendsTo(o *Server) (flush, replay postgres.LSN, sends bool) {
	if o != nil && o.pid != 0 && !o.stopping && o.StreamsFrom(s) {
		return o.walEnd(), o.replayPosition(), true
	}
	for _, l := range s.links.down {
		if l.peer == o {
			return l.flush, l.replay, true
		}
	}
	return 0, 0, false
}

// hungClient is the application name of the client of Faults.HungClient.
const hungClient = "consumer"

// observeSync sets the facts about WAL senders and synchronous replication.
func (s *Server) observeSync(f *postgres.SQLFacts) {
	f.SynchronousStandbyNames, f.SyncSettled = s.sync.shown, s.sync.shown == s.sync.effective
	f.CommitsWait = len(s.waitingRows) > 0 || s.unconfirmed != 0 && !s.Acknowledges(s.unconfirmed)
	for _, o := range s.set.servers {
		if flush, replay, sends := s.sendsTo(o); sends {
			f.Senders = append(f.Senders, postgres.Sender{Application: o.host.Name(), Flush: flush, Replay: replay})
		}
	}
	if s.Faults.HungClient && !s.inRecovery {
		f.Senders = append(f.Senders, postgres.Sender{Application: hungClient, Flush: startLSN})
	}
	for i := range f.Senders {
		w := &f.Senders[i]
		w.State, w.ClientAddr = "streaming", w.Application // a simulated host has the name of its member
		w.SyncPriority, w.SyncState = s.senderSyncState(w.Application, f.Senders)
	}
}

// senderSyncState is the priority and the state that pg_stat_replication shows for one of the
// senders.
func (s *Server) senderSyncState(name string, senders []postgres.Sender) (priority int, state string) {
	names := s.sync.names
	before := slices.Index(names.Names, name)
	switch {
	case before < 0 || s.inRecovery:
		return 0, "async"
	case names.Method != postgres.SyncFirst:
		return 1, "quorum"
	}
	ahead := 0
	for _, w := range senders {
		if slices.Contains(names.Names[:before], w.Application) {
			ahead++
		}
	}
	if ahead < names.Num {
		return before + 1, "sync"
	}
	return before + 1, "potential"
}
