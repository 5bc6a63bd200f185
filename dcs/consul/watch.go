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
	// waitFor is how long Consul holds a blocking query back when nothing changes; it adds up to a
	// sixteenth.
	waitFor = time.Minute
	// earlyAnswer is when an answer without news comes too early.
	earlyAnswer = 200 * time.Millisecond
	// waitLimit is when such a query counts as lost.
	waitLimit = waitFor + waitFor/8 + 10*time.Second
)

// Watch follows the folder with blocking queries: each returns the whole folder as soon as
// something in it has changed, and the difference to the answer before tells which keys. The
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
		b.follow(ctx, prefix, versionsOf(entries), index, hints)
	})
	return hints, nil
}

// follow asks again and again, from index on, until a query fails.
func (b *Backend) follow(ctx context.Context, prefix string, was map[string]dcs.Version, index dcs.Version, hints chan dcs.Hint) {
	for {
		began := time.Now()
		query, cancel := context.WithTimeoutCause(ctx, waitLimit, reach.ErrSilent)
		entries, now, err := b.list(query, request{op: "watch", waits: true}, prefix, api.QueryOptions{
			WaitIndex: uint64(index), WaitTime: waitFor,
			AllowStale: b.cfg.Consistency == Stale, RequireConsistent: b.cfg.Consistency == Consistent,
		})
		cancel()
		if err != nil {
			return
		}
		is := versionsOf(entries)
		if now < index { // Consul dropped marks of deleted keys, or another store answers
			adapter.Tell(hints, dcs.Hint{})
		} else if now != index {
			differences(was, is, now, hints)
		}
		if now == index && time.Since(began) < earlyAnswer {
			select { // it should have waited: a bounded pace
			case <-time.After(earlyAnswer):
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

// differences sends a hint for each key that was written or deleted. A key that came and went
// between two answers leaves a hint of nothing in particular, but in an empty folder, whose index
// is that of all keys.
func differences(was, is map[string]dcs.Version, now dcs.Version, hints chan dcs.Hint) {
	found := false
	for key, v := range is {
		if was[key] != v {
			adapter.Tell(hints, dcs.Hint{Key: key, Version: v})
			found = true
		}
	}
	for key := range was {
		if _, there := is[key]; !there {
			adapter.Tell(hints, dcs.Hint{Key: key, Version: now})
			found = true
		}
	}
	if !found && len(is) > 0 {
		adapter.Tell(hints, dcs.Hint{Version: now})
	}
}
