package pgmodel

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/simclock"
	"github.com/tanist-ha/tanist/postgres"
)

// Lab is a set of servers without agents, store and faults, which carry out one task at a time. It
// lets a test check the model against real servers. A simulator whose PostgreSQL behaves unlike the
// real one proves nothing.
type Lab struct {
	clock     simclock.Clock
	rng       *rand.Rand
	set       Set
	violation error
}

// receiveInterval is the time between two receptions. It can be short, because tests also wait for
// the real servers to catch up.
const receiveInterval = 5 * time.Millisecond

// NewLab makes n servers with empty data directories, named a, b, c, … A task's Upstream names
// another by its Host.
func NewLab(n int) *Lab {
	l := &Lab{
		clock: simclock.Clock{Now: simclock.Epoch},
		rng:   rand.New(rand.NewPCG(0, 0x7461_6e69_7374)),
		set:   Set{MaxConnections: 100},
	}
	l.set.Broken = func(format string, args ...any) {
		if l.violation == nil {
			l.violation = fmt.Errorf(format, args...)
		}
	}
	for i := range n {
		s := l.set.Add(&labHost{l, string(rune('a' + i))})
		l.clock.After(0, func() { l.receive(s) })
	}
	return l
}

// receive lets a server receive WAL every receiveInterval.
func (l *Lab) receive(s *Server) {
	s.Receive()
	l.clock.After(s.host.Between(receiveInterval, receiveInterval), func() { l.receive(s) })
}

// labHost is the [Host] of a lab's server. It has no faults.
type labHost struct {
	l    *Lab
	name string
}

func (b *labHost) Name() string                    { return b.name }
func (b *labHost) Now() time.Time                  { return b.l.clock.Now }
func (b *labHost) Later(d time.Duration, f func()) { b.l.clock.After(d, f) }
func (b *labHost) Frozen() bool                    { return false }
func (b *labHost) Reaches(string) bool             { return true }
func (b *labHost) Ended(int)                       {}
func (b *labHost) Promoted()                       {}
func (b *labHost) Between(least, most time.Duration) time.Duration {
	return least + time.Duration(b.l.rng.Int64N(int64(most-least)+1))
}

// labCaller is the [Caller] of one task in a lab. It records the result.
type labCaller struct {
	l    *Lab
	done bool
	out  postgres.Outcome
	err  error
}

func (v *labCaller) At(t time.Time, f func())         { v.l.clock.At(t, f) }
func (v *labCaller) Guard(int) bool                   { return true }
func (v *labCaller) Reached(postgres.Phase)           {}
func (v *labCaller) Done(o postgres.Outcome, e error) { v.done, v.out, v.err = true, o, e }

func (l *Lab) server(name string) *Server { return l.set.server(name) }

// Names lists the servers.
func (l *Lab) Names() []string {
	var names []string
	for _, s := range l.set.servers {
		names = append(names, s.host.Name())
	}
	return names
}

// Run carries out a task on the named server and returns how it ended.
func (l *Lab) Run(name string, t postgres.Task) (postgres.Outcome, error) {
	v := &labCaller{l: l}
	j := l.server(name).Run(v, t)
	for end := l.clock.Now.Add(time.Minute); !v.done && l.clock.Step(end); {
	}
	if !v.done {
		j.Cancel()
		return postgres.Outcome{}, ErrEndless
	}
	if v.err != nil {
		return v.out, fmt.Errorf("%s: %w", t.Kind, v.err)
	}
	return v.out, nil
}

// Begin starts a task on the named server, and does not wait for its end.
func (l *Lab) Begin(name string, t postgres.Task) *Job {
	return l.server(name).Run(&labCaller{l: l}, t)
}

// Server is the named server.
func (l *Lab) Server(name string) *Server { return l.server(name) }

// SetMaxConnections changes the configuration of all servers.
func (l *Lab) SetMaxConnections(n int) { l.set.MaxConnections = n }

// Ship completes the WAL segment of a primary, and lets a standby on its timeline restore it from
// the archive.
func (l *Lab) Ship(from, to string) {
	up, s := l.server(from), l.server(to)
	up.switchSegment()
	s.wal = append(s.wal, up.wal[len(s.wal):]...)
	s.replay()
}

// ErrEndless is the error of a task that had not ended after a simulated minute, and was cancelled
// then: the start of a standby whose upstream does not send what makes its data consistent.
var ErrEndless = errors.New("the task did not end")

// Kill ends the named server's postmaster without any warning.
func (l *Lab) Kill(name string) { l.server(name).Kill() }

// Restartpoint simulates a spontaneous restartpoint on a standby that runs or was just killed.
func (l *Lab) Restartpoint(name string) { l.server(name).restartpoint() }

// Background makes a primary write a background record: a page, or else something like the list of
// running transactions.
func (l *Lab) Background(name string, page bool) {
	kind := recordOther
	if page {
		kind = recordPage
	}
	l.server(name).write(kind)
}

// Write commits a row on the named server and reports whether that was acknowledged. Rows are
// positive numbers.
func (l *Lab) Write(name string, row int) bool {
	s := l.server(name)
	if !s.Writable() {
		return false
	}
	s.write(row)
	return true
}

// Wait commits a row on the named server, whose client then waits for a synchronous standby that
// never confirms. It returns false if the server is not writable. Until the wait ends, the row is
// invisible there, although it is in the WAL and every standby shows it. The wait ends with the
// server, or by EndWaits.
func (l *Lab) Wait(name string, row int) bool {
	s := l.server(name)
	if !s.Writable() {
		return false
	}
	s.write(row)
	s.waitingRows = append(s.waitingRows, row)
	return true
}

// Waits says how many commits wait on the named server.
func (l *Lab) Waits(name string) int { return len(l.server(name).waitingRows) }

// EndWaits ends the waits on the named server, and reports whether the commits were acknowledged. A
// commit whose wait is cancelled succeeds, with a warning that clients ignore. The client of a
// terminated backend gets no reply. The rows stay in both cases.
func (l *Lab) EndWaits(name string, cancelled bool) (acknowledged bool) {
	s := l.server(name)
	acknowledged = cancelled && len(s.waitingRows) > 0
	s.waitingRows = nil
	return acknowledged
}

// Settle lets time pass until nothing changes any more. Its error is a violated invariant of the
// model itself, such as a standby whose WAL contradicts that of its upstream.
func (l *Lab) Settle() error { return l.Pass(time.Second) }

// Pass lets time pass. Its error is that of Settle.
func (l *Lab) Pass(d time.Duration) error {
	for end := l.clock.Now.Add(d); l.clock.Step(end); {
	}
	return l.violation
}

// Observe is one observation of the named server.
func (l *Lab) Observe(name string) postgres.Observation { return l.server(name).Observe() }

// Lineage is what the named server reports over the replication protocol, or nil if it does not
// respond.
func (l *Lab) Lineage(name string) *postgres.Lineage {
	x, _ := l.server(name).lineage() // refused: nil
	return x
}

// Rows lists, in order, the rows that a client of the named server sees.
func (l *Lab) Rows(name string) []int {
	var rows []int
	s := l.server(name)
	for _, r := range s.wal {
		if r.Row > 0 && !slices.Contains(s.waitingRows, r.Row) {
			rows = append(rows, r.Row)
		}
	}
	slices.Sort(rows)
	return rows
}
