package operate

import (
	"context"
	"time"

	"github.com/tanist-ha/tanist/dcs"
)

// storePollInterval is how often the store is read while an operation waits for a change.
const storePollInterval = 250 * time.Millisecond

// noLimit lets a wait last as long as its context.
const noLimit time.Duration = 0

// poll calls check at once and then at each interval, until it is done or fails, ctx ends, or limit
// has passed. Only in the last case are both results zero.
func poll(ctx context.Context, interval, limit time.Duration, check func() (done bool, err error)) (bool, error) {
	var over <-chan time.Time
	if limit != noLimit {
		over = time.After(limit)
	}
	for ticks := time.Tick(interval); ; {
		if done, err := check(); done || err != nil {
			return err == nil, err
		}
		select {
		case <-ctx.Done():
			return false, ctx.Err()
		case <-over:
			return false, nil
		case <-ticks:
		}
	}
}

// awaitKeys reads the store until wanted returns true or limit has passed. It returns what it read
// last, and whether that is wanted.
func (c *Cluster) awaitKeys(
	ctx context.Context, limit time.Duration, wanted func(dcs.Cluster) bool,
) (keys dcs.Cluster, done bool, err error) {
	done, err = poll(ctx, storePollInterval, limit, func() (_ bool, err error) {
		keys, err = c.Keys(ctx)
		return err == nil && wanted(keys), err
	})
	return keys, done, err
}
