package zookeeper

import (
	"context"
	"path"
	"strings"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/internal/adapter"
)

// eventCreated is the kind of event that a new node makes.
const eventCreated int32 = 1

// watch is the state of one call of Watch. Its fields are guarded by the lock of its connection.
type watch struct {
	prefix      string
	isNamespace bool
	hints       chan dcs.Hint
	ended       bool
	detach      func() bool // detaches the watch from the caller's context, nil until attached
}

// Watch asks the server in use for a persistent, recursive watch (ZooKeeper 3.6) and returns when
// the server has confirmed it. It ends, and its channel with it, when ctx or the connection ends.
func (b *Backend) Watch(ctx context.Context, prefix string) (<-chan dcs.Hint, error) {
	return b.watch(ctx, &watch{prefix: prefix, hints: adapter.NewHints()})
}

func (b *Backend) watch(ctx context.Context, w *watch) (<-chan dcs.Hint, error) {
	dir, err := dirOf(w.prefix)
	if err != nil {
		return nil, err
	}
	within, end, err := b.life.Begin(ctx, "watch")
	if err != nil {
		return nil, err
	}
	defer end()
	register := func(ctx context.Context, c *conn) (*conn, error) { return c, c.addWatch(ctx, dir, w) }
	c, err := sendWithRetry(within, b.baseLink, "watch", dcs.ErrUnavailable, register)
	if err != nil {
		return nil, err
	}
	c.endWatchWithContext(ctx, w)
	return w.hints, nil
}

// endWatchWithContext ends w when ctx ends. ctx may live much longer than the connection, so a
// watch that ends first is detached from it.
func (c *conn) endWatchWithContext(ctx context.Context, w *watch) {
	c.mu.Lock()
	defer c.mu.Unlock()
	w.detach = context.AfterFunc(ctx, func() { c.unwatch(w) })
	if w.ended {
		w.detach()
	}
}

// addWatch adds w, and asks the server to watch dir. That request is sent once per connection.
func (c *conn) addWatch(ctx context.Context, dir string, w *watch) error {
	c.mu.Lock()
	if c.err != nil {
		defer c.mu.Unlock()
		return c.err
	}
	c.watches[w] = struct{}{}
	armed := c.watchedDirs[dir]
	c.mu.Unlock()
	if armed {
		return nil
	}
	var e encoder
	e.string(dir)
	e.int32(watchPersistentRecursive)
	replies, _, err := c.do(ctx, request{opAddWatch, e.buf})
	if err == nil && replies[0].code != 0 {
		err = replies[0].code
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if err != nil {
		delete(c.watches, w)
		return err
	}
	if c.err != nil {
		return c.err
	}
	c.watchedDirs[dir] = true
	return nil
}

func (c *conn) unwatch(w *watch) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.watches, w)
	w.end()
}

func (w *watch) end() {
	if w.detach != nil {
		w.detach()
	}
	if !w.ended {
		w.ended = true
		close(w.hints)
	}
}

// notify passes an event on. A creation directly below the prefix is reported as "anything may have
// changed", because it may be a folder. Not so in a namespace, where that would be costly.
func (w *watch) notify(kind int32, p string) {
	switch {
	case w.ended || isGuard(p) || !strings.HasPrefix(p, w.prefix):
		return
	case kind == eventCreated && !w.isNamespace && path.Dir(p) == path.Clean(w.prefix):
		p = ""
	}
	adapter.SendHint(w.hints, dcs.Hint{Key: p})
}
