package etcd3

import (
	"log/slog"
	"strconv"
	"sync"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/internal/adapter"
)

// storeTracker remembers which store responds and how far it has advanced: its cluster id, raft
// term and revision, and the versions of its keys. A restore may keep the cluster id and raise the
// revision (etcdutl's --bump-revision). Then only the term or the keys show it.
type storeTracker struct {
	logger *slog.Logger

	mu sync.Mutex
	storePosition
	term uint64 // responses below it are refused
	// folders has the last read of each prefix in this store.
	folders map[string]adapter.Versions
}

// storePosition is the minimum that the response to a request sent now must show.
type storePosition struct {
	cluster  uint64
	restores int // how often the store went back
	// The highest seen in a linearizable response:
	revision   int64
	quorumTerm uint64
}

// position is called before a request is sent.
func (e *storeTracker) position() storePosition {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.storePosition
}

// positionOf is position for a read of prefix. It also returns the keys of the last such read.
func (e *storeTracker) positionOf(prefix string) (storePosition, adapter.Versions) {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.storePosition, e.folders[prefix]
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
// revision and term must cover all that was seen before. Otherwise the store was restored from a
// backup. A lower term gets that far only after resetTerm.
func (e *storeTracker) checkRevision(h *pb.ResponseHeader, from storePosition) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	if err := e.acceptHeader(h); err != nil {
		return err
	}
	switch {
	case !from.sameStore(e.storePosition):
	case h.Revision < from.revision:
		e.logger.Warn("etcd's revision went back: it was probably restored from a backup",
			"was", from.revision, "is", h.Revision)
		e.countRestore()
	case h.RaftTerm < from.quorumTerm:
		e.logger.Warn("etcd's raft term went back: it was probably restored from a backup",
			"was", from.quorumTerm, "is", h.RaftTerm)
		e.countRestore()
	}
	e.revision, e.quorumTerm = max(e.revision, h.Revision), max(e.quorumTerm, h.RaftTerm)
	return nil
}

// checkKeys takes a linearizable read of prefix, and what positionOf returned before it was sent.
// So a response that another one has overtaken does not count as a restore.
func (e *storeTracker) checkKeys(prefix string, entries []dcs.Entry, from storePosition, known adapter.Versions) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if x := known.Older(entries); x != nil && from.sameStore(e.storePosition) {
		e.logger.Warn("a key in etcd went back to an older version: it was probably restored from a backup",
			"key", x.Key, "was", known[x.Key], "is", x.Version)
		e.countRestore()
	}
	if e.folders == nil {
		e.folders = map[string]adapter.Versions{}
	}
	e.folders[prefix] = adapter.VersionsOf(entries)
}

// countRestore gives the store another id, and forgets how far it had advanced.
func (e *storeTracker) countRestore() {
	e.storePosition, e.folders = storePosition{cluster: e.cluster, restores: e.restores + 1}, nil
}

func (e *storeTracker) acceptHeader(h *pb.ResponseHeader) error {
	switch {
	case e.cluster != h.ClusterId:
		if e.cluster != 0 {
			e.logger.Warn("a different etcd cluster answers", "was", e.id(), "is", strconv.FormatUint(h.ClusterId, 16))
		}
		e.storePosition = storePosition{cluster: h.ClusterId, restores: e.restores}
		e.term, e.folders = h.RaftTerm, nil
	case h.RaftTerm < e.term:
		return errStaleMember
	default:
		e.term = h.RaftTerm
	}
	return nil
}

// resetTerm allows the term to go back once. It is called when every member gave a lower term in a
// linearizable response, as happens after a restore. One late response from before an election
// looks the same, so the verdict is left to the next request.
func (e *storeTracker) resetTerm() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.logger.Warn("all of etcd went back to a lower raft term: it was probably restored from a backup",
		"term was", e.term)
	e.term = 0
}

// storeID identifies the store that responds now. It changes with the cluster and after a restore.
func (e *storeTracker) storeID() string {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.id()
}

func (m storePosition) sameStore(other storePosition) bool {
	return m.cluster == other.cluster && m.restores == other.restores
}

func (m storePosition) id() string {
	id := strconv.FormatUint(m.cluster, 16)
	if m.restores > 0 {
		id += "/" + strconv.Itoa(m.restores)
	}
	return id
}
