package agent

import (
	"context"
	"errors"
	"io"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/internal/upgrade"
	"github.com/tanist-ha/tanist/internal/wrapper"
	"github.com/tanist-ha/tanist/rest/restclient"
)

// upgradeCluster implements upgrade.Cluster.
type upgradeCluster struct {
	store *dcs.Client
	peers ha.Peers
}

func (c upgradeCluster) Keys(ctx context.Context) (k upgrade.Keys, err error) {
	ctx, cancel := context.WithTimeout(ctx, restoreStoreTimeout)
	defer cancel()
	keys, err := c.store.Load(ctx)
	if r := keys.PendingUpgrade(); r != nil {
		k.Requested = r.Upgrade.ID
	}
	u := keys.CurrentUpgrade()
	k.IsFinished = u != nil && u.Finished
	if u != nil && u.Unanalyzed {
		k.Unanalyzed = u.SystemID
	}
	return k, err
}

func (c upgradeCluster) MarkAnalyzed(ctx context.Context, systemID string) error {
	ctx, cancel := context.WithTimeout(ctx, restoreStoreTimeout)
	defer cancel()
	keys, err := c.store.Load(ctx)
	if u := keys.CurrentUpgrade(); err != nil || u == nil || u.SystemID != systemID || !u.Unanalyzed {
		return err
	}
	return c.store.MarkUpgradeAnalyzed(ctx, *keys.Upgrade)
}

func (c upgradeCluster) Download(ctx context.Context, apiURL, query string) (io.ReadCloser, error) {
	client, ok := wrapper.As[*restclient.Client](c.peers)
	if !ok {
		return nil, errors.New("Node.Peers is not a client of the REST API")
	}
	return client.Download(ctx, apiURL, "/upgrade?"+query)
}
