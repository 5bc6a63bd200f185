package zookeeper

import (
	"fmt"
	"log/slog"
	"strconv"
	"sync"

	"github.com/go-zookeeper/zk"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/internal/adapter"
)

// storeTracker remembers which store responds and how far it has advanced. ZooKeeper has no cluster
// id. A store is identified by the creation of the topmost folder (its transaction and time), and
// by transaction numbers, which never go back. A restored ensemble elects a leader, whose epoch may
// lift the last number above all earlier ones. Then only the keys show the restore.
type storeTracker struct {
	logger *slog.Logger

	mu sync.Mutex
	storePosition
	zxid    int64
	folders map[string]adapter.Versions // the last read of each prefix in this store
}

// storePosition is the minimum that the reply to a request sent now must show.
type storePosition struct {
	root     string // the creation of the topmost folder, empty while there is none
	restores int    // how often the numbers went back, or the topmost folder disappeared
	minZxid  int64
}

// position is called before a request is sent.
func (e *storeTracker) position() storePosition {
	e.mu.Lock()
	defer e.mu.Unlock()
	m := e.storePosition
	m.minZxid = e.zxid
	return m
}

// observe records a linearizable reply to a request sent at position from. Its zxid must cover all
// that was seen before. root is the topmost folder in the reply, nil if it is absent.
func (e *storeTracker) observe(from storePosition, zxid int64, root *zk.Stat) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if !from.sameStore(e.storePosition) {
		return // a newer reply has already shown a different store
	}
	creation := ""
	if root != nil {
		creation = fmt.Sprintf("%x-%x", root.Czxid, root.Ctime)
	}
	switch {
	case zxid < from.minZxid:
		e.logger.Warn("ZooKeeper's transaction numbers went back: it was probably wiped, or restored from a backup",
			"was", from.minZxid, "is", zxid)
		e.restores++
		e.zxid = 0
	case creation == e.root:
	case creation == "":
		e.logger.Warn("ZooKeeper has lost the topmost znode: it was probably wiped", "was", e.root)
		e.restores++
	case e.root != "":
		e.logger.Warn("a different ZooKeeper answers, or the topmost znode was recreated",
			"was", e.root, "is", creation)
	}
	if e.root = creation; !from.sameStore(e.storePosition) {
		e.folders = nil
	}
	e.zxid = max(e.zxid, zxid)
}

// positionOf is position for a read of prefix. It also returns the keys of the last such read.
func (e *storeTracker) positionOf(prefix string) (storePosition, adapter.Versions) {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.storePosition, e.folders[prefix]
}

// checkKeys takes a read of prefix, and what positionOf returned before it was sent.
func (e *storeTracker) checkKeys(prefix string, entries []dcs.Entry, from storePosition, known adapter.Versions) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if x := known.Older(entries); x != nil && from.sameStore(e.storePosition) {
		e.logger.Warn("a key in ZooKeeper went back to an older version: it was probably restored from a backup",
			"key", x.Key, "was", known[x.Key], "is", x.Version)
		e.restores++
		e.folders = nil
	}
	if e.folders == nil {
		e.folders = map[string]adapter.Versions{}
	}
	e.folders[prefix] = adapter.VersionsOf(entries)
}

func (m storePosition) sameStore(other storePosition) bool {
	return m.root == other.root && m.restores == other.restores
}

// storeID identifies the store that responds now. It is empty until the store is first written to.
func (e *storeTracker) storeID() string {
	e.mu.Lock()
	defer e.mu.Unlock()
	id := e.root
	if e.restores > 0 {
		id += "/" + strconv.Itoa(e.restores)
	}
	return id
}
