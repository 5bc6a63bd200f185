package dcs

import (
	"context"
	"errors"
	"fmt"
)

// PutSync writes /sync over the one at version prev, or deletes it if s is nil. It requires that
// leader is the current incarnation of the leader key and ours. With prev 0, /sync must be absent
// or name no leader. It returns ErrConflict if another node has written the key, or leads.
func (c *Client) PutSync(ctx context.Context, leader Meta, prev Version, s *Sync) error {
	if leader.Created == 0 {
		return c.wrapError("write", keySync, errors.New("the leader key's creation version is missing"), "")
	}
	cond, err := c.overwriteCond(ctx, keySync, prev, func(v []byte) bool {
		old, _ := decodeSync(v)
		return old == nil
	})
	if err != nil {
		return c.wrapError("write", keySync, err, "")
	}
	write, err := c.syncWrite(s)
	if err != nil {
		return err
	}
	_, err = c.backend.Apply(ctx, Txn{
		If: []Cond{{Key: c.prefix + keyLeader, Created: leader.Created, Value: []byte(c.name)}, cond},
		Do: []Write{write},
	})
	return c.wrapError("write", keySync, err, "")
}

// syncWrite returns the write that stores s. If s is nil or has no leader, it deletes /sync.
func (c *Client) syncWrite(s *Sync) (Write, error) {
	w := Write{Key: c.prefix + keySync}
	if w.Delete = s == nil || s.Leader == ""; w.Delete {
		return w, nil
	}
	var err error
	if w.Value, err = Marshal(s); err != nil {
		return w, fmt.Errorf("encode /sync: %w", err)
	}
	return w, nil
}
