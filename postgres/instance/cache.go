package instance

import (
	"context"

	"github.com/tanist-ha/tanist/postgres"
)

// ListCache calls each with the pages in the server's shared buffers, the most used first, until it
// returns false. The error wraps errors.ErrUnsupported if pg_buffercache is not installed.
func (i *Instance) ListCache(ctx context.Context, each func(postgres.CachedPages) bool) error {
	return i.cache.List(ctx, each)
}

// Warm reads the first of these pages into the shared buffers of a standby, for about a second. It
// needs pg_prewarm in their database.
func (i *Instance) Warm(ctx context.Context, pages postgres.CachedPages) (postgres.Warmed, error) {
	return i.cache.Load(ctx, pages)
}
