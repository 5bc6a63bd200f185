package zookeeper

import (
	"context"
	"errors"
	"fmt"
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
	read := func(ctx context.Context, c *conn) (*treeView, error) { return b.readTree(ctx, c, dir) }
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

// readTree takes one request if nothing below dir has changed since c last read it.
func (b *Backend) readTree(ctx context.Context, c *conn, dir string) (*treeView, error) {
	from := b.tracker.position()
	zxid, err := c.syncCache(ctx, dir, b.root)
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
	cached := c.cache.cachedNodes(dir)
	var m multi
	for _, r := range cached {
		m.check(r.path, r.stat.Version)
	}
	if err := m.start(ctx, c); err != nil {
		return 0, err
	}
	// These are needed next, and can share the round trip.
	if _, err := c.cache.fetch(ctx, query{root, false}, query{dir, false}, query{dir, true}); err != nil {
		return 0, err
	}
	err = m.call.wait(ctx)
	if failed, ok := errors.AsType[*rollbackError](err); ok && (isOutdated(err) || errors.Is(err, codeNoAuth)) {
		if stale, _ := c.cache.staleAmong(cached[slices.Index(m.paths, failed.path)]); len(stale) == 0 {
			return 0, fmt.Errorf("read %s: %w", failed.path, errMissedEvent) // ends the connection
		}
	} else if err != nil {
		return 0, err
	}
	return m.call.zxid, nil
}

// cachedTries is how often a read relies on the cache alone.
const cachedTries = 2

// snapshot returns dir as of one moment, no earlier than the barrier.
func (c *conn) snapshot(ctx context.Context, dir string, barrier int64) (*treeView, error) {
	for try := 1; ; try++ {
		results, err := c.cache.walk(ctx, dir)
		if err != nil {
			return nil, err
		}
		if !results[0].found {
			return &treeView{zxid: barrier}, nil
		}
		if stale, zxid := c.cache.staleAmong(results...); len(stale) == 0 {
			return &treeView{zxid, results}, nil
		}
		if try < cachedTries {
			continue
		}
		if v, err := c.readAtOnce(ctx, results); v != nil || err != nil {
			return v, err
		}
	}
}

// readAtOnce repeats all queries of a walk side by side, for a folder in which some key changes
// during each round trip. It returns nil unless the replies show the whole folder at one moment.
func (c *conn) readAtOnce(ctx context.Context, walked []*result) (*treeView, error) {
	queries, isAsked := make([]query, len(walked)), map[query]bool{}
	for i, r := range walked {
		queries[i], isAsked[r.query] = r.query, true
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
