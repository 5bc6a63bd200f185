package ha

import (
	"bytes"
	"sync"
	"sync/atomic"
	"time"

	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// cacheCheckInterval is how often the Cache is read back: a write fails while the disk is full.
const cacheCheckInterval = time.Minute

// cachedConfig is the node's side of Config.Cache.
type cachedConfig struct {
	raw     []byte    // what it should hold; owned by Run
	checked time.Time // owned by Run

	latest  atomic.Pointer[[]byte] // raw, until a writer takes it
	writing sync.Mutex
	failed  bool // the last write failed; guarded by writing
}

// saveConfig keeps the dynamic configuration for the next start, once there is a data directory to
// keep it in.
func (n *Node) saveConfig(now time.Time) {
	v, c := &n.machine.view, &n.cached
	due := v.Store.Cluster.Config != nil && now.Sub(c.checked) >= cacheCheckInterval
	isOurs := v.HasData() && v.Task == nil && v.SystemID() != "" && v.SystemID() == v.LocalSystemID()
	// A stopped server's copy must not get old either: it may be written to a store that is empty.
	due = v.IsRunning() && due || (v.IsRunning() || isOurs) && !bytes.Equal(v.ConfigRaw, c.raw)
	if n.cfg.Cache == nil || !due && !wasCopiedSince(v, c.checked) {
		return
	}
	raw := v.ConfigRaw
	c.raw, c.checked = raw, now
	if c.latest.Swap(&raw) == nil { // otherwise a writer is already waiting, maybe for a hanging disk
		n.requestGroup.Go(n.writeCache)
	}
}

// wasCopiedSince reports whether a clone or a rewind has just brought its source's file. With that,
// a standby cluster whose store is lost would promote itself.
func wasCopiedSince(v *state.View, since time.Time) bool {
	l := v.LastTask
	return l != nil && l.Fault == nil && l.At.After(since) && v.ConfigRaw != nil &&
		(l.Task.Kind == postgres.TaskClone || l.Task.Kind == postgres.TaskRewind)
}

func (n *Node) writeCache() {
	c := &n.cached
	c.writing.Lock()
	defer c.writing.Unlock()
	raw := *c.latest.Swap(nil)
	if bytes.Equal(n.cfg.Cache.Load(), raw) {
		return
	}
	err := n.cfg.Cache.Save(raw)
	if err != nil && !c.failed {
		n.cfg.Logger.Warn("the dynamic configuration could not be cached", "error", err)
	}
	c.failed = err != nil
}
