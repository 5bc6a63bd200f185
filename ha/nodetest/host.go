package nodetest

import (
	"errors"
	"fmt"
	"time"

	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/pgmodel"
)

// exitBuffer is how many exits a host keeps for a node that is not reading them. Further ones are
// dropped, and the node notices them at its next observation.
const exitBuffer = 16

var errPoweredOff = errors.New("the host is powered off")

// Host is a simulated machine with one PostgreSQL server. It runs one node at a time, and its data
// directory outlives that node.
//
// The host's name is also the node's name and address. For a host named a, the [ha.Config] needs:
//
//	Name:    "a",
//	ConnURL: "postgres://a:5432/postgres",
//	APIURL:  "http://a:8008/patroni",
type Host struct {
	network *Network
	name    string
	exits   chan postgres.Exit

	// Guarded by network.mu.
	server *pgmodel.Server
	node   ha.Asker // answers the peers; nil if none does
	task   *task    // the latest one; nil if there was none
	isOff  bool
	// It is a pointer, because Host was released as a comparable type.
	restores *restoreIDs
}

// restoreIDs are the restores whose copies are ready, and those that have put data aside.
type restoreIDs struct {
	prepared []string
	switches map[string]bool
}

// Postgres returns the host's server, for [ha.Config].
func (h *Host) Postgres() ha.Postgres { return postgresPort{h} }

// Peers returns the host's connection to the nodes on the other hosts, for [ha.Config].
func (h *Host) Peers() ha.Peers { return peersPort{h} }

// Serve makes node answer the requests of its peers, in place of a REST API. It replaces the host's
// previous node, and returns at once. Call it before [ha.Node.Run].
func (h *Host) Serve(node ha.Asker) {
	h.network.update(func() { h.node = node })
}

// PowerOff kills the server without a shutdown, fails the running task, and takes the host off the
// network. The data directory stays.
//
// The node and its store connection belong to the caller. To simulate the loss of the whole
// machine, first make its store requests fail (memory.Backend.Inject), so that it cannot release
// the leader key. After PowerOff, cancel [ha.Node.Run] and wait for it to return.
func (h *Host) PowerOff() {
	h.network.update(func() {
		h.isOff = true
		h.node = nil
		if h.task != nil {
			h.task.abort(errPoweredOff)
		}
		h.server.PowerOff()
	})
}

// PowerOn reconnects a host after [Host.PowerOff]. Its server stays down until a new node starts
// it.
func (h *Host) PowerOn() {
	h.network.update(func() { h.isOff = false })
}

// Write commits a row, as a client would. A row is a positive number. Write fails if the server
// does not accept writes. It also fails if the commit would have to wait for a synchronous standby:
// the row is then in the WAL, but not acknowledged.
func (h *Host) Write(row int) (err error) {
	h.network.update(func() { err = h.commit(row) })
	if err != nil {
		return fmt.Errorf("write row %d on %s: %w", row, h.name, err)
	}
	return nil
}

// commit needs the network's lock.
func (h *Host) commit(row int) error {
	switch {
	case row <= 0:
		return errors.New("a row must be a positive number")
	case !h.server.Writable():
		return errors.New("the server does not accept writes")
	}
	h.server.Write(row)
	wal := h.server.Log()
	h.network.commits = append(h.network.commits,
		commit{record: wal[len(wal)-1], at: h.network.now, end: h.server.Position().LSN, systemID: h.systemID()})
	h.network.replicate()
	if !h.server.Acknowledges(h.server.Position().LSN) {
		return errors.New("the commit waits for a synchronous standby")
	}
	return h.network.modelErr
}

// Rows returns the rows in the host's data directory, in the order in which they were written. The
// server does not have to be running.
func (h *Host) Rows() (rows []int) {
	h.network.update(func() {
		for _, record := range h.server.Log() {
			if record.Row > 0 {
				rows = append(rows, record.Row)
			}
		}
	})
	return rows
}

// modelHost implements pgmodel.Host. The model calls it with the network's lock held.
type modelHost struct{ host *Host }

func (m modelHost) Name() string   { return m.host.name }
func (m modelHost) Now() time.Time { return m.host.network.now }
func (modelHost) Frozen() bool     { return false }
func (modelHost) Promoted()        {}

// Between picks the shortest duration, so that a task takes the same time in each run.
func (modelHost) Between(least, _ time.Duration) time.Duration { return least }

func (m modelHost) Later(d time.Duration, f func()) {
	m.host.network.schedule(m.Now().Add(d), f)
}

func (m modelHost) Reaches(name string) bool {
	other := m.host.network.findHost(name)
	return other != nil && !other.isOff && !m.host.isOff
}

func (m modelHost) Ended(pid int) {
	if m.host.isOff {
		return // no process is left to notice it
	}
	exit := postgres.Exit{Postmaster: postgres.Postmaster{PID: pid, Start: uint64(pid)}}
	select {
	case m.host.exits <- exit:
	default:
	}
}
