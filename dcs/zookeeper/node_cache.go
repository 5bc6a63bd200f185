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

// lastChange is the transaction that last changed what r shows, or 0 if the node is absent.
func (r *result) lastChange() int64 {
	if r.isList {
		return r.stat.Pzxid
	}
	return r.stat.Mzxid
}

// onEvent is called by the library before it reads the next packet.
func (n *nodeCache) onEvent(e zk.Event) {
	if e.Type == zk.EventSession || e.Type == zk.EventNotWatching {
		return
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	data, list := query{e.Path, false}, query{e.Path, true}
	if e.Type != zk.EventNodeChildrenChanged {
		n.remove(data)
	} else if r := n.results[list]; r != nil {
		r.isStale = true // it stays, to be compared with the next list
	}
	if e.Type == zk.EventNodeDeleted {
		n.remove(list)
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
	hidesCreation := r.isList && r.found && r.hidesCreation(old)
	if hidesCreation { // any child may have been recreated, and its event withheld
		for _, child := range r.nextQueries() {
			n.remove(child)
		}
	}
	for w := range n.watches {
		w.onResult(r, hidesCreation)
	}
}

// hidesCreation reports whether more children were created since the list old than r has new names.
func (r *result) hidesCreation(old *result) bool {
	if old == nil || !old.found {
		old = &result{}
	}
	// Cversion counts creations and deletions, and NumChildren is their difference.
	created := (r.stat.Cversion - old.stat.Cversion + r.stat.NumChildren - old.stat.NumChildren) / 2
	known := slices.Sorted(slices.Values(old.children))
	for _, name := range r.children {
		if _, isKnown := slices.BinarySearch(known, name); !isKnown {
			created--
		}
	}
	return created > 0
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

// cachedBelow returns the results that a walk of dir would take from the cache.
func (n *nodeCache) cachedBelow(dir string) (nodes, lists []*result) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for queue := []query{{path: dir}}; len(queue) > 0; queue = queue[1:] {
		r := n.results[queue[0]]
		if r == nil || !r.found {
			continue
		}
		queue = append(queue, r.nextQueries()...)
		if !r.isList {
			nodes = append(nodes, r)
		} else if !r.isStale {
			lists = append(lists, r)
		}
	}
	return nodes, lists
}

// requireStale is for a result that the server has contradicted. Its error ends the connection.
func (n *nodeCache) requireStale(r *result) error {
	if _, ok := n.areCurrent(r); ok {
		return fmt.Errorf("read %s: %w", r.path, errMissedEvent)
	}
	return nil
}

// areCurrent reports whether none of the results is stale. They then show the state at zxid.
func (n *nodeCache) areCurrent(results ...*result) (zxid int64, ok bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	zxid, _ = n.conn.wire.lastReply()
	return zxid, !slices.ContainsFunc(results, func(r *result) bool { return r.isStale })
}
