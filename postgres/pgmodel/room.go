package pgmodel

import (
	"strconv"

	"github.com/tanist-ha/tanist/postgres"
)

// room is what a server has of the settings that its standbys need as well.
type room struct {
	has      int          // the running server
	needs    int          // pg_control: what the primary had when it wrote the log up to replayed
	replayed postgres.LSN // how far a standby has looked at its log
	paused   bool         // the replay, as needs is more than has
}

// takeRoom is done at each start: a standby takes what pg_control tells of if that is more than is
// configured.
func (s *Server) takeRoom(asPrimary bool) {
	s.room.has, s.room.paused = s.set.MaxConnections, false
	if !asPrimary {
		s.room.has = max(s.room.has, s.room.needs)
	}
}

// tellRoom is done by each server that begins to take writes: the log says what it has, if that is
// something else than before.
func (s *Server) tellRoom() {
	if s.room.has == s.room.needs {
		return
	}
	s.write(recordOther)
	s.log[len(s.log)-1].room, s.room.needs = s.room.has, s.room.has
}

// replay looks at what a running standby has received, up to a record that asks for more than it
// has.
func (s *Server) replay() {
	if s.pid == 0 || !s.inRecovery || s.paused() {
		return
	}
	i := len(s.log)
	for i > 0 && s.log[i-1].lsn > s.room.replayed {
		i--
	}
	for ; i < len(s.log); i++ {
		r := s.log[i]
		s.room.replayed = r.lsn
		if r.room == 0 {
			continue
		}
		if s.room.needs = r.room; r.room > s.room.has {
			s.room.paused = true
			return
		}
	}
}

// observeRoom adds to an observation what a restart would change.
func (s *Server) observeRoom(o *postgres.Observation) {
	if s.room.paused {
		o.Lacks = map[string][2]int{"max_connections": {s.room.has, s.room.needs}}
	}
	if wanted := s.set.MaxConnections; s.room.has != wanted {
		o.PendingRestart = map[string][2]string{"max_connections": {strconv.Itoa(s.room.has), strconv.Itoa(wanted)}}
	}
}
