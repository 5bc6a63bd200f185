package ha

import (
	"context"
	"maps"
	"slices"
	"sync"
)

// AddRouter registers a pool that sends clients to this node's server. A planned stop of the
// primary then sets [Status].Draining, and waits until remove is called, at most for
// Settings.DrainTimeout. GET /route uses it. Both functions may be called from any goroutine, and
// do not block.
func (n *Node) AddRouter(name string) (remove func()) {
	n.routers.add(name, 1)
	return sync.OnceFunc(func() { n.routers.add(name, -1) })
}

// maxRouterNames is how many routers the view and the log name.
const maxRouterNames = 10

// routers connects AddRouter, the node's loop, and the stop that waits.
type routers struct {
	mu      sync.Mutex
	byName  map[string]int
	count   int
	changed chan struct{} // holds one signal, so that many changes make one event
	drained chan uint64   // holds the task whose drain ended last
}

func (r *routers) add(name string, delta int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.byName == nil {
		r.byName = map[string]int{}
	}
	r.count += delta
	if r.byName[name] += delta; r.byName[name] == 0 {
		delete(r.byName, name)
	}
	select {
	case r.changed <- struct{}{}:
	default:
	}
}

func (r *routers) event() RoutersChanged {
	r.mu.Lock()
	defer r.mu.Unlock()
	names := slices.Sorted(maps.Keys(r.byName))
	return RoutersChanged{Count: r.count, Names: slices.Clone(names[:min(len(names), maxRouterNames)])}
}

// endDrain lets a task go on. Only the node's loop calls it.
func (r *routers) endDrain(task uint64) {
	select {
	case <-r.drained: // of a task that was cancelled
	default:
	}
	r.drained <- task
}

// awaitDrain returns when the drain of a task is over, or ctx ends.
func (r *routers) awaitDrain(ctx context.Context, task uint64) {
	for {
		select {
		case ended := <-r.drained:
			if ended == task {
				return
			}
		case <-ctx.Done():
			return
		}
	}
}
