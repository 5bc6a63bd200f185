package consul

import (
	"context"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/internal/adapter"
	"github.com/tanist-ha/tanist/internal/output/reach"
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
	ctx, end, err := b.life.Begin(ctx, "watch")
	if err != nil {
		return nil, err
	}
	entries, index, err := b.list(ctx, request{op: "watch"}, prefix, api.QueryOptions{RequireConsistent: true})
	if err != nil {
		end()
		return nil, err
	}
	hints := adapter.NewHints()
	b.life.Go(func() {
		defer end()
		defer close(hints)
		b.watchLoop(ctx, prefix, versionsOf(entries), index, hints)
	})
	return hints, nil
}

// watchLoop repeats the blocking query, starting at index, until one fails.
func (b *Backend) watchLoop(
	ctx context.Context, prefix string, was map[string]dcs.Version, index dcs.Version, hints chan dcs.Hint,
) {
	for {
		began := time.Now()
		query, cancel := context.WithTimeoutCause(ctx, watchTimeout, reach.ErrNoResponse)
		entries, now, err := b.list(query, request{op: "watch", blocking: true}, prefix, api.QueryOptions{
			WaitIndex: uint64(index), WaitTime: watchWaitTime,
			AllowStale: b.cfg.Consistency == Stale, RequireConsistent: b.cfg.Consistency == Consistent,
		})
		cancel()
		if err != nil {
			return
		}
		is := versionsOf(entries)
		if now < index { // Consul dropped tombstones, or a different store responds
			adapter.SendHint(hints, dcs.Hint{})
		} else if now != index {
			sendChangeHints(was, is, now, hints)
		}
		if now == index && time.Since(began) < minWatchInterval {
			select { // the query should have blocked, so avoid a busy loop
			case <-time.After(minWatchInterval):
			case <-ctx.Done():
			}
		}
		was, index = is, now
	}
}

func versionsOf(entries []dcs.Entry) map[string]dcs.Version {
	m := make(map[string]dcs.Version, len(entries))
	for _, e := range entries {
		m[e.Key] = e.Version
	}
	return m
}

// sendChangeHints sends a hint for each key that was written or deleted. A key that came and went
// between two responses gives a hint without a key. That does not apply to an empty folder, whose
// index is that of all keys.
func sendChangeHints(was, is map[string]dcs.Version, now dcs.Version, hints chan dcs.Hint) {
	found := false
	for key, v := range is {
		if was[key] != v {
			adapter.SendHint(hints, dcs.Hint{Key: key, Version: v})
			found = true
		}
	}
	for key := range was {
		if _, there := is[key]; !there {
			adapter.SendHint(hints, dcs.Hint{Key: key, Version: now})
			found = true
		}
	}
	if !found && len(is) > 0 {
		adapter.SendHint(hints, dcs.Hint{Version: now})
	}
}
