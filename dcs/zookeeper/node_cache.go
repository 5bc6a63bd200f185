package zookeeper

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"sync"

	"github.com/go-zookeeper/zk"
)

// nodeCache holds the nodes that one connection has read. Each read sets a watch, whose event marks
// the result as stale. A server sends the events of a transaction before any reply that it computes
// later. So all results that are not stale show the moment of the last reply.
type nodeCache struct {
	conn *conn

	mu      sync.Mutex
	results map[query]*result
	watches map[*watch]struct{}
}

func newNodeCache(c *conn) *nodeCache {
	return &nodeCache{conn: c, results: map[query]*result{}, watches: map[*watch]struct{}{}}
}

// query asks for the data of a node, or for its children.
type query struct {
	path   string
	isList bool
}

// result is the reply to a query. It is in the cache before the request is sent, so that no event
// can miss it. The cache's lock guards isStale, and the rest until pending is nil.
type result struct {
	query
	node
	children []string
	found    bool
	isStale  bool
	pending  chan struct{}
}

// onEvent is called by the library before it reads the next packet.
func (n *nodeCache) onEvent(e zk.Event) {
	if e.Type == zk.EventSession || e.Type == zk.EventNotWatching {
		return
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if e.Type == zk.EventNodeDeleted {
		n.remove(query{e.Path, false})
		n.remove(query{e.Path, true})
	} else if r := n.results[query{e.Path, e.Type == zk.EventNodeChildrenChanged}]; r != nil {
		r.isStale = true
	}
	for w := range n.watches {
		w.onEvent(e)
	}
}

// remove needs the lock.
func (n *nodeCache) remove(q query) {
	if r := n.results[q]; r != nil {
		r.isStale = true
		delete(n.results, q)
	}
}

// batchSize is how many requests are sent side by side.
const batchSize = 256

// fetch returns a result for each query, and requests those that are missing or stale. Absence is
// never cached, as a failed read sets no watch.
func (n *nodeCache) fetch(ctx context.Context, queries ...query) ([]*result, error) {
	var all []*result
	for batch := range slices.Chunk(queries, batchSize) {
		results, err := n.fetchBatch(ctx, batch)
		if err != nil {
			return nil, err
		}
		all = append(all, results...)
	}
	return all, nil
}

func (n *nodeCache) fetchBatch(ctx context.Context, queries []query) (_ []*result, err error) {
	ctx, cancel := context.WithTimeout(ctx, maxAttemptTimeout)
	defer cancel()
	results, calls := make([]*result, len(queries)), make([]*call, len(queries))
	for i, q := range queries {
		if results[i], calls[i], err = n.request(ctx, q); err != nil {
			return nil, err
		}
	}
	for i, q := range queries {
		// Another caller's request counts only if it has set a watch.
		for calls[i] == nil && !n.awaitFound(ctx, results[i]) {
			if ctx.Err() != nil {
				return nil, errNoReply
			}
			if results[i], calls[i], err = n.request(ctx, q); err != nil {
				return nil, err
			}
		}
		if calls[i] == nil {
			continue
		}
		if err := calls[i].wait(ctx); err != nil && !errors.Is(err, codeNoNode) {
			return nil, fmt.Errorf("read %s: %w", q.path, err)
		}
	}
	return results, nil
}

func (n *nodeCache) awaitFound(ctx context.Context, r *result) bool {
	n.mu.Lock()
	pending := r.pending
	n.mu.Unlock()
	if pending != nil {
		select {
		case <-pending:
		case <-ctx.Done():
			return false
		}
	}
	return r.found
}

// request sends q. The call is nil if its result is cached, or on its way.
func (n *nodeCache) request(ctx context.Context, q query) (*result, *call, error) {
	n.mu.Lock()
	old := n.results[q]
	if old != nil && !old.isStale {
		n.mu.Unlock()
		return old, nil, nil
	}
	r := &result{query: q, pending: make(chan struct{})}
	n.results[q] = r
	n.mu.Unlock()
	sent, err := n.conn.start(ctx, func() (err error) {
		var stat *zk.Stat
		if q.isList {
			r.children, stat, _, err = n.conn.zk.ChildrenW(q.path)
		} else {
			r.data, stat, _, err = n.conn.zk.GetW(q.path)
		}
		n.complete(r, stat, old)
		return err
	})
	if err != nil {
		n.complete(r, nil, old)
	}
	return r, sent, err
}

// complete publishes r, which replaces old. stat is nil if the request has failed.
func (n *nodeCache) complete(r *result, stat *zk.Stat, old *result) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if stat != nil {
		r.stat, r.found = *stat, true
	} else if n.results[r.query] == r {
		n.remove(r.query)
	}
	close(r.pending)
	r.pending = nil
	for w := range n.watches {
		w.onResult(r, old)
	}
}

// walk fetches the nodes at paths and all below them, level by level. A node's data precede its
// list of children in the results.
func (n *nodeCache) walk(ctx context.Context, paths ...string) ([]*result, error) {
	var queries []query
	for _, p := range paths {
		queries = append(queries, query{path: p})
	}
	var all []*result
	for len(queries) > 0 {
		results, err := n.fetch(ctx, queries...)
		if err != nil {
			return nil, err
		}
		all, queries = append(all, results...), nil
		for _, r := range results {
			queries = append(queries, r.nextQueries()...)
		}
	}
	return all, nil
}

// nextQueries returns what a walk asks for after r.
func (r *result) nextQueries() (queries []query) {
	if r.found && !r.isList && r.mayHaveChildren(r.path) {
		return []query{{r.path, true}}
	}
	for _, name := range r.children {
		if p := path.Join(r.path, name); !isHidden(p) {
			queries = append(queries, query{path: p})
		}
	}
	return queries
}

// cachedNodes returns the valid data of dir and the nodes below it, up to one batch.
func (n *nodeCache) cachedNodes(dir string) (nodes []*result) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for queue := []query{{path: dir}}; len(queue) > 0 && len(nodes) < batchSize; queue = queue[1:] {
		if r := n.results[queue[0]]; r != nil && r.found {
			queue = append(queue, r.nextQueries()...)
			if !r.isList && !r.isStale {
				nodes = append(nodes, r)
			}
		}
	}
	return nodes
}

// staleAmong returns the results that are stale. The others show the state at zxid.
func (n *nodeCache) staleAmong(results ...*result) (stale []*result, zxid int64) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, r := range results {
		if r.isStale {
			stale = append(stale, r)
		}
	}
	zxid, _ = n.conn.wire.lastReply()
	return stale, zxid
}
