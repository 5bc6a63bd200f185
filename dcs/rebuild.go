package dcs

import (
	"context"
	"errors"
)

// AwaitsRebuild reports whether a rebuild has begun, and the cluster has had no data since. Its
// system identifier and backup tool are then those of another cluster, which may be running.
func (c *Cluster) AwaitsRebuild() bool {
	return c.Reserved.Rebuild && c.Leader == nil && c.Status.Optime == 0
}

// BeginRebuild records that a cluster that has never had a leader must get its data from
// [Client.PutRebuild] (safety 21.11). prev is the result of the last Load.
func (c *Client) BeginRebuild(ctx context.Context, prev *Cluster) error {
	if prev.Leader != nil || prev.Reserved.Timeline != 0 {
		return c.wrapError("write", keyTanist, errors.New("the cluster has had a leader"), "")
	}
	mark := Write{Key: c.prefix + keyTanist, Value: []byte(`{"timeline":0,"rebuild":true}`)}
	_, err := c.backend.Apply(ctx, Txn{If: c.restoreConds(prev), Do: []Write{mark}})
	return c.wrapError("write", keyTanist, err, "")
}

// PutRebuild is [Client.PutRestore] for a cluster that has never had a leader. The same transaction
// replaces the dynamic configuration, so that no member acts on it before it has the data, and none
// opens the data without it. It also records that the data have no backup yet.
func (c *Client) PutRebuild(ctx context.Context, prev *Cluster, r Restore, config []byte) error {
	if !r.isValid() || !prev.hasSystemID(r.SystemID) || prev.Leader != nil || prev.Reserved.Timeline != 0 {
		return c.wrapError("write", keyRestore, errors.New("a field is missing, or the cluster has had a leader"), "")
	}
	config, errConfig := encodeConfig(config)
	backups, errBackups := Marshal(Backups{Data: r.SystemID, Outdated: true})
	writes, err := c.restoreWrites(r, false)
	if err = errors.Join(err, errConfig, errBackups); err == nil {
		_, err = c.backend.Apply(ctx, Txn{
			If: append(c.restoreConds(prev), versionCond(c.prefix+keyConfig, prev.configVersion())),
			Do: append(writes,
				Write{Key: c.prefix + keyConfig, Value: config}, Write{Key: c.prefix + keyBackups, Value: backups}),
		})
	}
	return c.wrapError("write", keyRestore, err, "")
}
