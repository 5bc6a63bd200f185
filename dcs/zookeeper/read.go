package zookeeper

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/tanist-ha/tanist/dcs"
)

// Read returns every key below prefix as of one moment.
func (b *Backend) Read(ctx context.Context, prefix string) (dcs.Snapshot, error) {
	dir, err := dirOf(prefix)
	if err != nil {
		return dcs.Snapshot{}, err
	}
	ctx, end, err := b.life.Begin(ctx, "read")
	if err != nil {
		return dcs.Snapshot{}, err
	}
	defer end()
	from, known := b.tracker.positionOf(prefix)
	read := func(attempt context.Context, c *conn) (*treeView, error) { return b.readTree(ctx, attempt, c, dir) }
	v, err := sendWithRetry(ctx, b.baseLink, "read", dcs.ErrUnavailable, read)
	if err != nil {
		return dcs.Snapshot{}, err
	}
	entries := v.entries(prefix)
	b.tracker.checkKeys(prefix, entries, from, known)
	return dcs.Snapshot{Entries: entries, Version: dcs.Version(v.zxid), StoreID: b.tracker.storeID()}, nil
}

// treeView is a folder and all below it, as of the transaction zxid.
type treeView struct {
	zxid    int64
	results []*result // in the order of a walk
}

// readTree takes one round trip if nothing below dir has changed since c last read it. Only that
// one must fit into the attempt: giving up on a slow server later would cost the cache each time.
func (b *Backend) readTree(ctx, attempt context.Context, c *conn, dir string) (*treeView, error) {
	from := b.tracker.position()
	zxid, err := c.syncCache(attempt, dir, b.root)
	if err != nil {
		return nil, err
	}
	v, err := c.snapshot(ctx, dir, zxid)
	if err != nil {
		return nil, err
	}
	_, err = b.observeStore(ctx, c, from, zxid)
	return v, err
}

// syncCache is a barrier that also checks the cached nodes of dir. A change of an access list makes
// no event, and a server may withhold the events of a node that we can no longer read.
func (c *conn) syncCache(ctx context.Context, dir, root string) (zxid int64, err error) {
	nodes, lists := c.cache.cachedBelow(dir)
	var m multi
	for _, r := range nodes {
		m.check(r.path, r.stat.Version)
	}
	if err := m.start(ctx, c); err != nil {
		return 0, err
	}
	if err := c.checkByReading(ctx, lists); err != nil {
		return 0, err
	}
	// In the first read, these share the round trip of the barrier.
	if _, err := c.cache.fetch(ctx, query{root, false}, query{dir, false}, query{dir, true}); err != nil {
		return 0, err
	}
	err = m.call.wait(ctx)
	if failed, ok := errors.AsType[*rollbackError](err); ok && (isOutdated(err) || errors.Is(err, codeNoAuth)) {
		// The server has made no check after the one that failed.
		at := slices.Index(m.paths, failed.path)
		if err = c.cache.requireStale(nodes[at]); err == nil {
			err = c.checkByReading(ctx, nodes[at+1:])
		}
	}
	if err != nil {
		return 0, err
	}
	return m.call.zxid, nil
}

// checkByReading compares cached results with the server's. Unlike a check of versions, it also
// detects creations and deletions in a list.
func (c *conn) checkByReading(ctx context.Context, cached []*result) error {
	readings, err := c.readEach(ctx, queriesOf(cached))
	for i, r := range readings {
		if err == nil && r.lastChange() != cached[i].lastChange() {
			err = c.cache.requireStale(cached[i])
		}
	}
	return err
}

func queriesOf(results []*result) []query {
	queries := make([]query, len(results))
	for i, r := range results {
		queries[i] = r.query
	}
	return queries
}

// snapshot returns dir as of one moment, no earlier than the barrier.
func (c *conn) snapshot(ctx context.Context, dir string, barrier int64) (*treeView, error) {
	for isRetry := false; ; isRetry = true {
		v, err := c.trySnapshot(ctx, dir, barrier, isRetry)
		if err != nil && isRetry && ctx.Err() != nil {
			return nil, errBusyFolder
		}
		if v != nil || err != nil {
			return v, err
		}
	}
}

// trySnapshot returns nil if a node has changed meanwhile.
func (c *conn) trySnapshot(ctx context.Context, dir string, barrier int64, isRetry bool) (*treeView, error) {
	results, err := c.cache.walk(ctx, dir)
	if err != nil {
		return nil, err
	}
	switch zxid, areCurrent := c.cache.areCurrent(results...); {
	case !results[0].found:
		return &treeView{zxid: barrier}, nil
	case areCurrent:
		return &treeView{zxid, results}, nil
	case isRetry:
		return c.readAtOnce(ctx, queriesOf(results))
	}
	return nil, nil
}

// readAtOnce repeats all queries of a walk side by side, for a folder in which some key changes
// during each round trip. It returns nil unless the replies show the whole folder at one moment.
func (c *conn) readAtOnce(ctx context.Context, queries []query) (*treeView, error) {
	ctx, cancel := context.WithTimeout(ctx, maxAttemptTimeout)
	defer cancel()
	isAsked := map[query]bool{}
	for _, q := range queries {
		isAsked[q] = true
	}
	// The reads queue up behind a barrier, so that the server tends to run them without a gap.
	if _, err := c.start(ctx, c.barrier); err != nil {
		return nil, err
	}
	readings, err := c.readEach(ctx, queries)
	if err != nil {
		return nil, err
	}
	moment, results := allTime, make([]*result, len(readings))
	for i, r := range readings {
		moment, results[i] = moment.within(r), &r.result
		if moment.isEmpty() || slices.ContainsFunc(r.nextQueries(), func(q query) bool { return !isAsked[q] }) {
			return nil, nil
		}
	}
	return &treeView{moment.last, results}, nil
}

// entries are the keys with prefix that v shows.
func (v *treeView) entries(prefix string) []dcs.Entry {
	nodes := map[string]node{}
	for _, r := range v.results {
		if n, ok := nodes[r.path]; ok { // a new child does not make the node's data stale
			n.stat.Cversion = r.stat.Cversion
			nodes[r.path] = n
		} else if r.found && r.path != "/" && strings.HasPrefix(r.path, prefix) {
			nodes[r.path] = r.node
		}
	}
	entries := []dcs.Entry{}
	for p, n := range nodes {
		if !n.isFolder() {
			entries = append(entries, n.entry(p))
		}
	}
	slices.SortFunc(entries, func(a, b dcs.Entry) int { return strings.Compare(a.Key, b.Key) })
	return entries
}
