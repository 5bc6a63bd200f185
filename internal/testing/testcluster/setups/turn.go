//go:build linux

package setups

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/tanist-ha/tanist/internal/testing/testcluster/judge"
)

// Turn is one operation on a set-up, or a part of one. It records the state before, and the
// restarts and copies that the operation may cause.
type Turn struct {
	Number       int
	Operation    string
	Leader       *Member // the current one: updated as the operation proceeds
	formerLeader *Member // when the turn before began
	firstLeader  *Member // when this one began
	before       map[*Member]*snapshot
	TargetLSN    string // a WAL position after the operation, which all must reach

	allowedStarts   map[*Member]int // of servers, that the operation needs
	cloned          *Member         // gets a new copy
	LostHost        *Member
	NamedCandidate  bool // an operator has made a standby lead that /sync did not prove
	crashed         bool // the leader's server
	expectsWarnings bool // something was broken on purpose, so warnings are expected
	hadPredecessor  bool // other programs ran the members: their logs and restarts are not judged

	Discards judge.Excuse // the rows that a restore takes back; nil if there was none
}

// snapshot is what the judge remembers of a member, to tell afterwards what was done to it.
type snapshot struct {
	starts    int
	logLength int
	// version is PG_VERSION, which only a new copy replaces. While it is open, no other file can
	// get its inode. It is nil if there was no data.
	version *os.File
}

// markerFile names the member. pg_rewind replaces it by that of its source.
const markerFile = "setups-marker"

func (s *Setup) beginTurn() error {
	leader := s.Turn.Leader
	s.Turn = &Turn{
		Number:        s.Turn.Number + 1,
		Leader:        leader,
		formerLeader:  s.Turn.firstLeader,
		firstLeader:   leader,
		before:        map[*Member]*snapshot{},
		allowedStarts: map[*Member]int{},
	}
	for _, m := range s.Members {
		before, err := m.snapshot()
		if err != nil {
			return fmt.Errorf("look at %s: %w", m.Name, err)
		}
		s.Turn.before[m] = before
	}
	return nil
}

// mayRewind reports whether m may have diverged: a host was lost, or m has crashed and handed over.
func (t *Turn) mayRewind(m *Member) bool {
	return t.LostHost != nil || t.crashed && m == t.firstLeader && m != t.Leader
}

func (t *Turn) closeSnapshots() {
	for _, before := range t.before {
		if before.version != nil {
			_ = before.version.Close() // it was only read
		}
	}
}

func (m *Member) snapshot() (_ *snapshot, err error) {
	if !m.Running() {
		return &snapshot{}, nil
	}
	now := &snapshot{logLength: len(m.Log())}
	if now.starts, err = m.serverStarts(); err != nil {
		return nil, err
	}
	marker, err := filepath.Rel(m.Dir, filepath.Join(m.DataDir, markerFile))
	if err != nil {
		return nil, err
	}
	if _, err := m.WriteFile(marker, m.Name); err != nil {
		return nil, err
	}
	now.version, err = os.Open(filepath.Join(m.DataDir, "PG_VERSION"))
	return now, err
}

func (m *Member) serverStarts() (int, error) {
	log, err := os.ReadFile(m.serverLog())
	return bytes.Count(log, []byte("LOG:  starting PostgreSQL")), err
}

// startsInTurn counts how often the member's server was started since the operation began.
func (m *Member) startsInTurn() (int, error) {
	starts, err := m.serverStarts()
	return starts - m.Setup.Turn.before[m].starts, err
}

// wasRecloned reports whether the member has got a new copy since the operation began.
func (m *Member) wasRecloned() (bool, error) {
	version := m.Setup.Turn.before[m].version
	if version == nil {
		return true, nil
	}
	old, errOld := version.Stat()
	now, errNow := os.Stat(version.Name())
	if err := errors.Join(errOld, errNow); err != nil {
		return false, err
	}
	return !os.SameFile(old, now), nil
}

// wasRewound reports whether the member has got the files of another since the operation began.
func (m *Member) wasRewound() (bool, error) {
	name, err := os.ReadFile(filepath.Join(m.DataDir, markerFile))
	if errors.Is(err, fs.ErrNotExist) {
		return true, nil
	}
	return string(name) != m.Name, err
}
