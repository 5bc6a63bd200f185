package zookeeper

import (
	"fmt"
	"log/slog"
	"strconv"
	"sync"
)

// storeTracker remembers which store responds and how far it has advanced. ZooKeeper has no cluster
// id. A store is identified by the creation of the topmost folder (its transaction and time), and
// by the number of the last transaction, which never goes back.
type storeTracker struct {
	logger *slog.Logger

	mu sync.Mutex
	storePosition
	zxid int64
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
func (e *storeTracker) observe(from storePosition, zxid int64, root *stat) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if from.root != e.root || from.restores != e.restores {
		return // a newer reply has already shown a different store
	}
	creation := ""
	if root != nil {
		creation = fmt.Sprintf("%x-%x", root.czxid, root.ctime)
	}
	switch {
	case zxid < from.minZxid:
		e.logger.Warn("ZooKeeper's transaction numbers went back: wiped, or restored from a backup?",
			"was", from.minZxid, "is", zxid)
		e.restores++
		e.zxid = 0
	case creation == e.root:
	case creation == "":
		e.logger.Warn("ZooKeeper has lost the topmost folder: wiped?", "was", e.root)
		e.restores++
	case e.root != "":
		e.logger.Warn("a different ZooKeeper answers, or the topmost folder was recreated",
			"was", e.root, "is", creation)
	}
	e.root = creation
	e.zxid = max(e.zxid, zxid)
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
