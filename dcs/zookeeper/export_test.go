package zookeeper

import (
	"context"
	"errors"
	"net"
)

// SetResolver must be called before the first request.
func (b *Backend) SetResolver(r *net.Resolver) { b.pool.dialer.Net.Resolver = r }

// LoseEvents undoes in the cache what the events of change have done to the nodes at paths.
func (b *Backend) LoseEvents(ctx context.Context, change func(), paths ...string) error {
	c, _, err := b.baseLink.awaitConn(ctx)
	if err != nil {
		return err
	}
	results, err := c.cache.walk(ctx, paths...)
	change()
	err = errors.Join(err, c.do(ctx, c.barrier))
	c.cache.mu.Lock()
	defer c.cache.mu.Unlock()
	for _, r := range results {
		r.isStale, c.cache.results[r.query] = false, r
	}
	return err
}
