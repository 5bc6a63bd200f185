package memory

import (
	"context"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/internal/adapter"
)

// watch is one reader of hints. The store's lock guards it.
type watch struct {
	backend     *Backend
	prefix      string
	quietPrefix string // puts below this prefix are not reported; empty to report all
	ch          chan dcs.Hint
	ended       bool
}

// Watch sends a hint for each change below prefix until ctx ends or the handle is closed. It starts
// no goroutine.
func (b *Backend) Watch(ctx context.Context, prefix string) (<-chan dcs.Hint, error) {
	return b.WatchQuietly(ctx, prefix, "")
}

// WatchQuietly implements dcs.QuietWatcher.
func (b *Backend) WatchQuietly(ctx context.Context, prefix, quiet string) (<-chan dcs.Hint, error) {
	return b.watch(ctx, &watch{backend: b, prefix: prefix, quietPrefix: quiet, ch: adapter.NewHints()})
}

// WatchNamespace implements dcs.NamespaceWatcher.
func (b *Backend) WatchNamespace(ctx context.Context, prefix string) (<-chan dcs.Hint, error) {
	return b.watch(ctx, &watch{backend: b, prefix: prefix, ch: adapter.NewNamespaceHints()})
}

func (b *Backend) watch(ctx context.Context, w *watch) (<-chan dcs.Hint, error) {
	err := b.request(ctx, Op{Kind: "watch", Key: w.prefix}, func(s *Store) error {
		s.watches[w], b.watches[w] = struct{}{}, struct{}{}
		return nil
	})
	if err != nil {
		b.store.mu.Lock()
		w.end()
		b.store.mu.Unlock()
		return nil, err
	}
	context.AfterFunc(ctx, func() {
		b.store.mu.Lock()
		defer b.store.mu.Unlock()
		w.end()
	})
	return w.ch, nil
}

func (w *watch) end() {
	if w.ended {
		return
	}
	w.ended = true
	delete(w.backend.store.watches, w)
	delete(w.backend.watches, w)
	close(w.ch)
}

// BreakWatches ends every watch of this handle, as a lost connection does.
func (b *Backend) BreakWatches() {
	b.store.mu.Lock()
	defer b.store.mu.Unlock()
	for w := range b.watches {
		w.end()
	}
}
