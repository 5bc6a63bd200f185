package dcs

import (
	"context"
	"errors"
)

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
