package consul

import (
	"context"
	"slices"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/internal/adapter"
	"github.com/tanist-ha/tanist/internal/reach"
)

const (
	// watchWaitTime is how long Consul holds a blocking query when nothing changes. It adds up to a
	// sixteenth as jitter.
	watchWaitTime = time.Minute
	// minWatchInterval paces the queries if they return early without a change.
	minWatchInterval = 200 * time.Millisecond
	// watchTimeout is when a blocking query counts as lost.
	watchTimeout = watchWaitTime + watchWaitTime/8 + 10*time.Second
)

// Watch follows the folder with blocking queries. Each returns the whole folder as soon as
// something in it changes, and the difference from the previous response shows which keys. The
// channel is closed when a query fails.
func (b *Backend) Watch(ctx context.Context, prefix string) (<-chan dcs.Hint, error) {
	return b.watch(ctx, watch{prefix: prefix, hints: adapter.NewHints()})
}

// watch is one call of Watch or WatchNamespace.
type watch struct {
	prefix      string
	hints       chan dcs.Hint
	isNamespace bool
}

func (b *Backend) watch(ctx context.Context, w watch) (<-chan dcs.Hint, error) {
	ctx, end, err := b.life.Begin(ctx, "watch")
	if err != nil {
		return nil, err
	}
	entries, index, err := b.list(ctx, request{op: "watch"}, w.prefix, api.QueryOptions{RequireConsistent: true})
	if err != nil {
		end()
		return nil, err
	}
	b.life.Go(func() {
		defer end()
		defer close(w.hints)
		b.watchLoop(ctx, w, adapter.VersionsOf(entries), index)
	})
	return w.hints, nil
}

// watchLoop repeats the blocking query, starting at index, until one fails.
func (b *Backend) watchLoop(ctx context.Context, w watch, was map[string]dcs.Version, index dcs.Version) {
	for {
		began, from := time.Now(), b.tracker.position()
		query, cancel := context.WithTimeoutCause(ctx, watchTimeout, reach.ErrNoResponse)
		entries, now, err := b.list(query, request{op: "watch", blocking: true}, w.prefix, api.QueryOptions{
			WaitIndex: uint64(index), WaitTime: watchWaitTime,
			AllowStale: b.cfg.Consistency == Stale, RequireConsistent: b.cfg.Consistency == Consistent,
		})
		cancel()
		if err != nil {
			return
		}
		is := adapter.VersionsOf(entries)
		if b.cfg.Consistency != Stale { // a follower may have applied more than its leader
			b.tracker.seeKeys(from, w.prefix, entries)
		}
		// Consul dropped tombstones or was restored, or a different store responds.
		if now < index || slices.ContainsFunc(entries, func(e dcs.Entry) bool { return e.Version < was[e.Key] }) {
			adapter.SendHint(w.hints, dcs.Hint{})
		} else if now != index {
			w.sendChanges(was, is, entries, now)
		}
		var pause time.Duration
		if now == index && time.Since(began) < minWatchInterval {
			pause = minWatchInterval // the query should have blocked, so avoid a busy loop
		}
		if w.isNamespace {
			pause = max(pause, time.Duration(len(entries))*namespacePausePerKey)
		}
		select {
		case <-time.After(pause):
		case <-ctx.Done():
		}
		was, index = is, now
	}
}

// sendChanges sends a hint for each key that was written or deleted. A key that came and went
// between two responses gives a hint without a key. That does not apply to an empty folder, whose
// index is that of all keys.
func (w watch) sendChanges(was, is map[string]dcs.Version, entries []dcs.Entry, now dcs.Version) {
	found := false
	for _, e := range entries {
		if was[e.Key] == e.Version {
			continue
		}
		h := dcs.Hint{Key: e.Key, Version: e.Version}
		if w.isNamespace {
			h.Put, h.Value = true, e.Value
		}
		adapter.SendHint(w.hints, h)
		found = true
	}
	for key := range was {
		if _, there := is[key]; !there {
			adapter.SendHint(w.hints, dcs.Hint{Key: key, Version: now})
			found = true
		}
	}
	if !found && len(is) > 0 {
		adapter.SendHint(w.hints, dcs.Hint{Version: now})
	}
}
