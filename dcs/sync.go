package dcs

import (
	"context"
	"errors"
	"fmt"
)

// PutSync writes /sync over the one at version prev, or deletes it if s is nil, only while leader
// is the present life of the leader key and ours. With prev 0 there must be none, or one that names
// no leader. ErrConflict: somebody else has written it, or leads.
func (c *Client) PutSync(ctx context.Context, leader Meta, prev Version, s *Sync) error {
	if leader.Created == 0 {
		return c.fail("write", keySync, errors.New("the leader key's creation version is missing"), "")
	}
	cond, err := c.over(ctx, keySync, prev, func(v []byte) bool {
		old, _ := decodeSync(v)
		return old == nil
	})
	if err != nil {
		return c.fail("write", keySync, err, "")
	}
	write, err := c.syncWrite(s)
	if err != nil {
		return err
	}
	_, err = c.backend.Apply(ctx, Txn{
		If: []Cond{{Key: c.prefix + keyLeader, Created: leader.Created, Value: []byte(c.name)}, cond},
		Do: []Write{write},
	})
	return c.fail("write", keySync, err, "")
}

// syncWrite makes /sync say s; nil, or one without a leader, deletes it.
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
