package pgmodel

import (
	"time"

	"github.com/tanist-ha/tanist/postgres"
)

// Host is the machine that a server runs on.
type Host interface {
	// Name is the name that [postgres.Upstream.Host] refers to.
	Name() string
	Now() time.Time
	// Between picks a duration between two bounds, at random or as the simulation decides.
	Between(least, most time.Duration) time.Duration
	// Later lets the server do f in d, or when the machine continues if it is frozen then.
	Later(d time.Duration, f func())
	// Frozen reports whether no process runs there now.
	Frozen() bool
	// Reaches reports whether messages get to the named host and back.
	Reaches(name string) bool
	// Ended is called when a postmaster has ended.
	Ended(pid int)
	// Promoted is called when the server has begun a new timeline.
	Promoted()
}

// Caller is the party that asks a server's host for a task.
type Caller interface {
	// At lets the caller do f at t, or when it continues if it is frozen then; never, if it is
	// dead.
	At(t time.Time, f func())
	// Guard is called when a server starts that may accept writes. If it returns false, the server
	// is killed.
	Guard(pid int) bool
	// Reached is called for each phase. Done is called once, at the end of the task. The server may
	// continue afterwards.
	Reached(postgres.Phase)
	Done(postgres.Outcome, error)
}

// Set is what the servers of one simulation have in common.
type Set struct {
	MaxConnections int // as configured: a server takes it when it starts
	// Unswept is a deliberate defect: nobody ends the backends that a dead postmaster has left.
	Unswept bool
	// FailoverSlot gives each server a logical failover slot, unless it is a fresh copy.
	FailoverSlot bool
	// Broken is called for what no correct caller lets happen, and for contradictions in the model
	// itself.
	Broken func(format string, args ...any)

	servers      []*Server
	lastPID      int
	lastRecordID int
	foreign      *foreignBranch // in the archive; nil if none
}

// Add makes a server with an empty data directory.
func (x *Set) Add(h Host) *Server {
	s := &Server{set: x, host: h, dir: postgres.DataDirEmpty}
	x.servers = append(x.servers, s)
	return s
}

// server returns the server on the named host, or nil if there is none.
func (x *Set) server(host string) *Server {
	for _, s := range x.servers {
		if s.host.Name() == host {
			return s
		}
	}
	return nil
}

// newPID is that of the next postmaster.
func (x *Set) newPID() int {
	x.lastPID++
	return x.lastPID
}
