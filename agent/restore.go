package agent

import (
	"context"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/internal/restore"
	"github.com/tanist-ha/tanist/postgres"
)

// restoreStoreTimeout bounds a request to the store on behalf of a restore.
const restoreStoreTimeout = 10 * time.Second

// restoreKeys implements restore.Cluster.
type restoreKeys struct{ store *dcs.Client }

func (k restoreKeys) RecordVerified(ctx context.Context, r restore.Result) error {
	ctx, cancel := context.WithTimeout(ctx, restoreStoreTimeout)
	defer cancel()
	_, name := k.store.Identity()
	return k.store.PutVerified(ctx, dcs.Verified{
		At: time.Now().UTC().Truncate(time.Second), Took: r.Took.Round(time.Millisecond), Member: name,
		SystemID: r.SystemID,
	})
}

func (k restoreKeys) Switches(ctx context.Context) (s restore.Switches, err error) {
	ctx, cancel := context.WithTimeout(ctx, restoreStoreTimeout)
	defer cancel()
	c, err := k.store.Load(ctx)
	if r := c.PendingRestore(); r != nil {
		s.Requested = r.Restore.ID
	}
	if r := c.CurrentRestore(); r != nil {
		s.Committed, s.Timeline, s.SystemID, s.IsFinished = r.ID, postgres.Timeline(r.Timeline), r.SystemID, r.Finished
	}
	return s, err
}
