package zookeeper

import (
	"context"
	"slices"
	"strings"

	"github.com/tanist-ha/tanist/dcs"
)

var (
	_ dcs.KeyLister        = (*Backend)(nil)
	_ dcs.NamespaceWatcher = (*Backend)(nil)
)

// WatchNamespace implements dcs.NamespaceWatcher.
func (b *Backend) WatchNamespace(ctx context.Context, prefix string) (<-chan dcs.Hint, error) {
	return b.watch(ctx, prefix, true)
}

// Keys implements dcs.KeyLister. Unlike Read, it sets no watches and caches nothing.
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
	walk := func(attempt context.Context, c *conn) ([]string, error) {
		if err := c.do(attempt, c.barrier); err != nil {
			return nil, err
		}
		return c.keysBelow(ctx, dir) // a large tree may take longer than an attempt
	}
	keys, err := sendWithRetry(ctx, b.baseLink, "read", dcs.ErrUnavailable, walk)
	keys = slices.DeleteFunc(keys, func(key string) bool { return !strings.HasPrefix(key, prefix) })
	slices.Sort(keys)
	return keys, err
}

// keysBelow walks the tree. It asks for each node, as only its stat tells a key from an empty
// folder.
func (c *conn) keysBelow(ctx context.Context, dir string) (keys []string, err error) {
	for queue := []query{{dir, true}}; len(queue) > 0; {
		batch := queue[:min(len(queue), batchSize)]
		queue = queue[len(batch):]
		limited, cancel := context.WithTimeout(ctx, maxAttemptTimeout)
		readings, err := c.readEach(limited, batch)
		cancel()
		if err != nil {
			return nil, err
		}
		for _, r := range readings {
			if r.found && r.path != dir && !r.isFolder() {
				keys = append(keys, r.path)
			}
			for _, child := range r.nextQueries() {
				queue = append(queue, query{child.path, true})
			}
		}
	}
	return keys, nil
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
