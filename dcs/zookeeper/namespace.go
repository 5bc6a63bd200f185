package zookeeper

import (
	"context"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/internal/adapter"
)

var (
	_ dcs.KeyLister        = (*Backend)(nil)
	_ dcs.NamespaceWatcher = (*Backend)(nil)
)

// WatchNamespace implements dcs.NamespaceWatcher. ZooKeeper's events have no values.
func (b *Backend) WatchNamespace(ctx context.Context, prefix string) (<-chan dcs.Hint, error) {
	return b.watch(ctx, &watch{prefix: prefix, hints: adapter.NewNamespaceHints(), isNamespace: true})
}

// Keys implements dcs.KeyLister. Unlike Read, it is not limited by the size of one request.
func (b *Backend) Keys(ctx context.Context, prefix string) ([]string, error) {
	dir, err := dirOf(prefix)
	if err != nil {
		return nil, err
	}
	ctx, end, err := b.life.Begin(ctx, "read")
	if err != nil {
		return nil, err
	}
	defer end()
	walk := func(ctx context.Context, c *conn) ([]string, error) { return c.keysBelow(ctx, dir) }
	keys, err := sendWithRetry(ctx, b.baseLink, "read", dcs.ErrUnavailable, walk)
	keys = slices.DeleteFunc(keys, func(key string) bool { return !strings.HasPrefix(key, prefix) })
	slices.Sort(keys)
	return keys, err
}

// walkBatchSize is how many nodes are asked for at once.
const walkBatchSize = 256

// keysBelow walks the tree. It asks for each node, as only its stat tells a key from an empty
// folder, and a multiRead has no stat without the value.
func (c *conn) keysBelow(ctx context.Context, dir string) (keys []string, err error) {
	replies, _, err := c.do(ctx, barrier)
	if err != nil {
		return nil, err
	}
	if replies[0].code != 0 {
		return nil, replies[0].code
	}
	for queue := []string{dir}; len(queue) > 0; {
		batch := queue[:min(len(queue), walkBatchSize)]
		queue = queue[len(batch):]
		if replies, _, err = c.do(ctx, childrenRequests(batch)...); err != nil {
			return nil, err
		}
		for i, p := range batch {
			children, n, err := decodeChildren(replies[i])
			switch {
			case replies[i].code == codeNoNode:
			case err != nil:
				return nil, fmt.Errorf("read %s: %w", p, err)
			case p != dir && !n.isFolder() && !isGuard(p):
				keys = append(keys, p)
			}
			for _, child := range children {
				if child = path.Join(p, child); child != ownSubtree {
					queue = append(queue, child)
				}
			}
		}
	}
	return keys, nil
}

func childrenRequests(paths []string) []request {
	requests := make([]request, len(paths))
	for i, p := range paths {
		var e encoder
		e.string(p)
		e.bool(false) // no watch
		requests[i] = request{opGetChildren2, e.buf}
	}
	return requests
}

// decodeChildren reads the reply to opGetChildren2. The node has no data.
func decodeChildren(r reply) ([]string, node, error) {
	if r.code != 0 {
		return nil, node{}, r.code
	}
	d := decoder{buf: r.body}
	children := d.strings()
	n := node{stat: d.stat()}
	return children, n, d.err
}

// clusterFolderOf returns the folder of the cluster that tx is for. If tx has only keys of other
// tools, no member compares them, and any folder above them will do.
func clusterFolderOf(namespace string, tx dcs.Txn) string {
	var keys []string
	for _, c := range tx.If {
		keys = append(keys, c.Key)
	}
	for _, w := range tx.Do {
		keys = append(keys, w.Key)
	}
	var top string
	for _, key := range keys {
		if scope := dcs.ScopeOf(namespace, key); scope != "" {
			return dcs.Prefix(namespace, scope)
		}
		top, _, _ = strings.Cut(strings.TrimPrefix(key, dcs.Prefix(namespace, "")), "/")
	}
	return dcs.Prefix(namespace, top)
}
