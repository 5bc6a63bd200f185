package dcs

import (
	"context"
	"encoding/json"
)

// decodeRecord reads one of the keys of restores and upgrades. An invalid value counts as absent.
func decodeRecord[T interface{ isValid() bool }](d *decoder, c *Cluster, e *Entry, what string) *T {
	return decodeCached(d, c, e, func(value []byte) (*T, []string) {
		var r T
		if json.Unmarshal(value, &r) != nil || !r.isValid() {
			return nil, []string{"its value is not " + what + "; it is ignored"}
		}
		return &r, nil
	})
}

// putRecord writes such a key under the conditions, and deletes the others.
func (c *Client) putRecord(ctx context.Context, key string, record any, conds []Cond, others ...string) error {
	value, err := Marshal(record)
	tx := Txn{If: conds, Do: []Write{{Key: c.prefix + key, Value: value}}}
	for _, other := range others {
		tx.Do = append(tx.Do, Write{Key: c.prefix + other, Delete: true})
	}
	if err == nil {
		_, err = c.backend.Apply(ctx, tx)
	}
	return c.wrapError("write", key, err, "")
}

// withdrawRequest deletes the request in that key, if it is at version prev.
func (c *Client) withdrawRequest(ctx context.Context, name string, prev Version) error {
	key := c.prefix + name
	_, err := c.backend.Apply(ctx, Txn{If: []Cond{{Key: key, Version: prev}}, Do: []Write{{Key: key, Delete: true}}})
	return c.wrapError("delete", name, err, "")
}

// configVersion is the version of /config, or 0 if there is none.
func (c *Cluster) configVersion() Version {
	if c.Config == nil {
		return 0
	}
	return c.Config.Version
}
