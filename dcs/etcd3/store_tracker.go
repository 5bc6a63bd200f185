package etcd3

import (
	"log/slog"
	"strconv"
	"sync"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// storeTracker remembers which store responds and how far it has advanced: its cluster id, raft
// term and revision.
type storeTracker struct {
	logger *slog.Logger

	mu sync.Mutex
	storePosition
	term uint64
}

// storePosition is the minimum that the response to a request sent now must show.
type storePosition struct {
	cluster  uint64
	restores int   // how often the revision went back
	revision int64 // highest seen in a linearizable response
}

// position is called before a request is sent.
func (e *storeTracker) position() storePosition {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.storePosition
}

// checkTerm takes the header of a response whose revision may be stale, such as a keepalive's. A
// lower term from the same store is errStaleMember. A different store is accepted with a warning:
// the callers know the data and decide what that means.
func (e *storeTracker) checkTerm(h *pb.ResponseHeader) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.acceptHeader(h)
}

// checkRevision is checkTerm for a linearizable response to a request sent at position from. Its
// revision must cover all that was seen before. Otherwise the store was restored from a backup.
func (e *storeTracker) checkRevision(h *pb.ResponseHeader, from storePosition) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	if err := e.acceptHeader(h); err != nil {
		return err
	}
	if from.cluster == e.cluster && from.restores == e.restores && h.Revision < from.revision {
		e.logger.Warn("etcd's revision went back: restored from a backup?", "was", from.revision, "is", h.Revision)
		e.restores++
		e.revision = 0
	}
	e.revision = max(e.revision, h.Revision)
	return nil
}

func (e *storeTracker) acceptHeader(h *pb.ResponseHeader) error {
	switch {
	case e.cluster != h.ClusterId:
		if e.cluster != 0 {
			e.logger.Warn("a different etcd cluster answers", "was", e.id(), "is", strconv.FormatUint(h.ClusterId, 16))
		}
		e.cluster, e.revision, e.term = h.ClusterId, 0, h.RaftTerm
	case h.RaftTerm < e.term:
		return errStaleMember
	default:
		e.term = h.RaftTerm
	}
	return nil
}

// resetTerm allows the term to go back once. It is called when every member gave a lower term in a
// linearizable response, as happens after a restore.
func (e *storeTracker) resetTerm() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.logger.Warn("all of etcd went back to a lower raft term: restored from a backup?", "term was", e.term)
	e.term = 0
}

// storeID identifies the store that responds now. It changes with the cluster and after a restore.
func (e *storeTracker) storeID() string {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.id()
}

func (m storePosition) id() string {
	id := strconv.FormatUint(m.cluster, 16)
	if m.restores > 0 {
		id += "/" + strconv.Itoa(m.restores)
	}
	return id
}
