package zookeeper

import (
	"cmp"
	"context"
	"slices"

	"github.com/go-zookeeper/zk"

	"github.com/tanist-ha/tanist/dcs"
)

// txnView has the nodes that a transaction needs, except those that are absent.
type txnView struct {
	zxid  int64 // the moment of the comparison, if there are no writes
	nodes map[string]node
	root  *zk.Stat
}

// readForTxn reads from the server what tx compares and writes.
func (b *Backend) readForTxn(ctx context.Context, c *conn, tx dcs.Txn, guard string) (*txnView, error) {
	from := b.tracker.position()
	// On a new connection, this saves observeStore a round trip.
	if _, _, err := c.cache.request(ctx, query{path: b.root}); err != nil {
		return nil, err
	}
	readings, zxid, err := c.readKeys(ctx, tx, guard)
	if err != nil {
		return nil, err
	}
	v := &txnView{zxid: zxid, nodes: map[string]node{}}
	v.add(readings)
	var folders []query
	for _, w := range tx.Do {
		if _, exists := v.nodes[w.Key]; !exists && !w.Delete {
			folders = appendQueries(folders, parentFolders(guard, w.Key)...)
		}
	}
	if readings, err = c.readEach(ctx, folders); err != nil {
		return nil, err
	}
	v.add(readings)
	v.root, err = b.observeStore(ctx, c, from, zxid)
	return v, err
}

func (v *txnView) add(readings []*reading) {
	for _, r := range readings {
		if r.found {
			v.nodes[r.path] = r.node
		}
	}
}

// keyQueries lists the keys of tx. The guard comes first, so that it detects each transaction that
// the other readings may miss. Absent keys come next, as only the later readings can be dated back.
func keyQueries(tx dcs.Txn, guard string) (queries []query) {
	if len(tx.Do) > 0 {
		queries = appendQueries(queries, guard)
	}
	for _, isAbsent := range []bool{true, false} {
		for _, cond := range tx.If {
			if cond.Absent == isAbsent {
				queries = appendQueries(queries, cond.Key)
			}
		}
	}
	for _, w := range tx.Do {
		queries = appendQueries(queries, w.Key)
	}
	return queries
}

// readKeys reads the keys of tx behind a barrier. If no guarded write will validate the readings,
// it repeats that until they show one moment.
func (c *conn) readKeys(ctx context.Context, tx dcs.Txn, guard string) (_ []*reading, zxid int64, _ error) {
	queries := keyQueries(tx, guard)
	for {
		barrier, err := c.start(ctx, c.barrier)
		if err != nil {
			return nil, 0, err
		}
		readings, readErr := c.readEach(ctx, queries)
		if err := cmp.Or(barrier.wait(ctx), readErr); err != nil {
			return nil, 0, err
		}
		moment := allTime
		for _, r := range readings {
			moment = moment.within(r)
		}
		if len(tx.Do) > 0 || !moment.isEmpty() {
			return readings, max(barrier.zxid, moment.first), nil
		}
	}
}

// appendQueries adds a query for the data of each path that has none yet.
func appendQueries(queries []query, paths ...string) []query {
	for _, p := range paths {
		if q := (query{path: p}); !slices.Contains(queries, q) {
			queries = append(queries, q)
		}
	}
	return queries
}

// observeStore shows the tracker the topmost folder, and the zxid of a barrier that was sent after
// from. It returns nil if that folder is absent.
func (b *Backend) observeStore(ctx context.Context, c *conn, from storePosition, zxid int64) (root *zk.Stat, _ error) {
	results, err := c.cache.fetch(ctx, query{path: b.root})
	if err != nil {
		return nil, err
	}
	if results[0].found {
		root = &results[0].stat
	}
	b.tracker.observe(from, zxid, root)
	return root, nil
}

// identifyStore brings the tracker up to date.
func (b *Backend) identifyStore(ctx context.Context, c *conn) (*txnView, error) {
	return b.readForTxn(ctx, c, dcs.Txn{}, "")
}
