package pgmodel

import (
	"strconv"

	"github.com/tanist-ha/tanist/postgres"
)

// connectionLimits tracks max_connections. It stands for all settings that must be at least as
// large on a standby as on its primary.
type connectionLimits struct {
	running  int          // of the running server
	required int          // in pg_control: the primary's value when it wrote the WAL up to replayed
	replayed postgres.LSN // how far a standby has checked its WAL for a new value
	paused   bool         // the replay is paused, because required exceeds running
}

// loadMaxConnections runs at each start. A standby takes the value in pg_control if that is larger
// than the configured one.
func (s *Server) loadMaxConnections(asPrimary bool) {
	s.limits.running, s.limits.paused = s.set.MaxConnections, false
	if !asPrimary {
		s.limits.running = max(s.limits.running, s.limits.required)
	}
}

// logMaxConnections runs when a server becomes writable. It writes a WAL record if its value
// differs from the one in pg_control.
func (s *Server) logMaxConnections() {
	if s.limits.running == s.limits.required {
		return
	}
	s.write(recordOther)
	s.wal[len(s.wal)-1].maxConnections, s.limits.required = s.limits.running, s.limits.running
}

// replay processes what a running standby has received. It pauses at a record that requires a
// larger max_connections than the standby has.
func (s *Server) replay() {
	if s.pid == 0 || !s.inRecovery || s.isReplayPaused() {
		return
	}
	i := len(s.wal)
	for i > 0 && s.wal[i-1].lsn > s.limits.replayed {
		i--
	}
	for ; i < len(s.wal); i++ {
		r := s.wal[i]
		s.limits.replayed = r.lsn
		if r.maxConnections == 0 {
			continue
		}
		if s.limits.required = r.maxConnections; r.maxConnections > s.limits.running {
			s.limits.paused = true
			return
		}
	}
}

// observeLimits adds to an observation what a restart would change.
func (s *Server) observeLimits(o *postgres.Observation) {
	if s.limits.paused {
		o.Lacks = map[string][2]int{"max_connections": {s.limits.running, s.limits.required}}
	}
	if wanted := s.set.MaxConnections; s.limits.running != wanted {
		o.PendingRestart = map[string][2]string{
			"max_connections": {strconv.Itoa(s.limits.running), strconv.Itoa(wanted)},
		}
	}
}
