package zookeeper

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/go-zookeeper/zk"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/internal/adapter"
)

// watch is the state of one call of Watch. The library's watches cover one node and fire once, so
// it keeps the whole folder in the cache, and fetches each node again after its event. The hint
// follows the fetch, and so covers the changes for which no watch was set.
type watch struct {
	conn        *conn
	prefix, dir string
	isNamespace bool
	wake        chan struct{}

	// These are guarded by the lock of the cache.
	changed map[string]bool // the nodes to fetch again
	hints   chan dcs.Hint   // nil until the whole folder is watched
}

// Watch returns when the server in use watches each node below prefix. It ends, and its channel
// with it, when ctx or the connection ends.
func (b *Backend) Watch(ctx context.Context, prefix string) (<-chan dcs.Hint, error) {
	return b.watch(ctx, prefix, false)
}

func (b *Backend) watch(ctx context.Context, prefix string, isNamespace bool) (<-chan dcs.Hint, error) {
	dir, err := dirOf(prefix)
	if err != nil {
		return nil, err
	}
	within, end, err := b.life.Begin(ctx, "watch")
	if err != nil {
		return nil, err
	}
	defer end()
	begin := func(attempt context.Context, c *conn) (*watch, error) {
		if _, err := c.cache.fetch(attempt, query{dir, false}, query{dir, true}); err != nil {
			return nil, err
		}
		w := &watch{
			conn: c, prefix: prefix, dir: dir, isNamespace: isNamespace,
			wake: make(chan struct{}, 1), changed: map[string]bool{},
		}
		return w, w.begin(within) // a large tree may take longer than an attempt
	}
	w, err := sendWithRetry(within, b.baseLink, "watch", dcs.ErrUnavailable, begin)
	if err != nil {
		return nil, err
	}
	following, cancel := context.WithCancel(ctx)
	b.life.Go(func() {
		defer w.end()
		defer cancel()
		if err := w.follow(following); errors.Is(err, errNoReply) && following.Err() == nil {
			b.baseLink.drop(w.conn, err)
		}
	})
	return w.hints, nil
}

func (w *watch) begin(ctx context.Context) error {
	cache := w.conn.cache
	cache.mu.Lock()
	cache.watches[w] = struct{}{}
	cache.mu.Unlock()
	err := w.arm(ctx, w.dir)
	cache.mu.Lock()
	defer cache.mu.Unlock()
	switch {
	case err != nil:
		delete(cache.watches, w)
	case w.isNamespace:
		w.hints = adapter.NewNamespaceHints()
	default:
		w.hints = adapter.NewHints()
	}
	return err
}

func (w *watch) end() {
	w.conn.cache.mu.Lock()
	defer w.conn.cache.mu.Unlock()
	delete(w.conn.cache.watches, w)
	close(w.hints)
}

// follow sets the watches again that have fired.
func (w *watch) follow(ctx context.Context) error {
	for {
		select {
		case <-w.wake:
		case <-w.conn.life.Done():
			return nil
		case <-ctx.Done():
			return nil
		}
		w.conn.cache.mu.Lock()
		paths := slices.Sorted(maps.Keys(w.changed))
		clear(w.changed)
		w.conn.cache.mu.Unlock()
		if err := w.arm(ctx, paths...); err != nil {
			return err
		}
	}
}

// arm watches the nodes at paths and all below them. If the folder itself is absent, it watches for
// its creation.
func (w *watch) arm(ctx context.Context, paths ...string) error {
	results, err := w.conn.cache.walk(ctx, paths...)
	if err != nil || !slices.ContainsFunc(results, func(r *result) bool { return r.path == w.dir && !r.found }) {
		return err
	}
	limited, cancel := context.WithTimeout(ctx, maxAttemptTimeout)
	defer cancel()
	err = w.conn.do(limited, func() error { _, _, _, err := w.conn.zk.ExistsW(w.dir); return err })
	switch {
	case err == nil: // it was created meanwhile
		return w.arm(ctx, w.dir)
	case errors.Is(err, codeNoNode):
		return nil
	}
	return err
}

func (w *watch) covers(p string) bool { return p == w.dir || strings.HasPrefix(p, w.prefix) }

// onEvent is called with the lock of the cache.
func (w *watch) onEvent(e zk.Event) {
	switch {
	case !w.covers(e.Path):
	case e.Type == zk.EventNodeDeleted && e.Path != w.dir: // its folder reports if it comes back
		w.send(dcs.Hint{Key: e.Path})
	default:
		w.changed[e.Path] = true
		select {
		case w.wake <- struct{}{}:
		default:
		}
	}
}

// onResult is called with the lock of the cache when r has arrived. In a watched folder, a node is
// only fetched if it may have changed.
func (w *watch) onResult(r *result, hidesCreation bool) {
	switch {
	case w.hints == nil || !w.covers(r.path):
	case r.isList:
		// In a namespace, "anything may have changed" is too costly for a key that is gone again.
		if !w.isNamespace && hidesCreation {
			w.send(dcs.Hint{})
		}
	case r.path == w.dir || r.isFolder():
	case w.isNamespace && !r.isStale:
		w.send(dcs.Hint{Key: r.path, Version: dcs.Version(r.stat.Mzxid), Put: true, Value: copyValue(r.data)})
	default:
		w.send(dcs.Hint{Key: r.path})
	}
}

func (w *watch) send(h dcs.Hint) {
	if w.hints != nil {
		adapter.SendHint(w.hints, h)
	}
}
