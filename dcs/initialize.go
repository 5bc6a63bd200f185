package dcs

import (
	"context"
	"errors"
	"fmt"
)

// Initialize creates an empty /initialize, which grants the right to bootstrap the cluster. It
// returns ErrConflict if the key exists. The key is bound to this node's session until
// SetInitialize makes it permanent, so that another node can bootstrap if this one dies.
func (c *Client) Initialize(ctx context.Context) (Initialize, error) {
	if err := c.lockSession(ctx, "initialize"); err != nil {
		return Initialize{}, err
	}
	defer c.unlockSession()
	if c.session == nil {
		return Initialize{}, c.wrapError("create", keyInitialize, ErrSessionLost, "")
	}
	key := c.prefix + keyInitialize
	a, err := c.backend.Apply(ctx, Txn{
		If: []Cond{{Key: key, Absent: true}},
		Do: []Write{{Key: key, Value: []byte{}, Session: c.session}},
	})
	c.handleWriteError(err)
	if err != nil {
		if c.session != nil && !errors.Is(err, ErrConflict) && !errors.Is(err, ErrUnavailable) {
			c.setBootstrapping(true) // the write may have happened
		}
		return Initialize{}, c.wrapError("create", keyInitialize, err, "")
	}
	c.setBootstrapping(true)
	return Initialize{Entry: Meta{Version: a.Version, Created: a.Version, Session: c.session.ID()}}, nil
}

// SetInitialize writes the system identifier if the key is still exactly as prev shows it. If prev
// is nil, the key must be absent.
func (c *Client) SetInitialize(ctx context.Context, prev *Initialize, systemID string) error {
	if !ValidSystemID(systemID) {
		return fmt.Errorf("set %s%s: %s is not a system identifier", c.prefix, keyInitialize, quote(systemID))
	}
	key := c.prefix + keyInitialize
	cond := Cond{Key: key, Absent: true}
	if prev != nil {
		cond = Cond{Key: key, Version: prev.Entry.Version, Created: prev.Entry.Created}
		if cond.Version == 0 && cond.Created == 0 {
			return fmt.Errorf("set %s: the state that it replaces has neither version nor creation", key)
		}
	}
	_, err := c.backend.Apply(ctx, Txn{If: []Cond{cond}, Do: []Write{{Key: key, Value: []byte(systemID)}}})
	return c.wrapError("set", keyInitialize, err, "")
}

// CancelInitialize deletes /initialize if it is still the same incarnation and has not been written
// since. It leaves a key alone that another bootstrap created in the meantime.
func (c *Client) CancelInitialize(ctx context.Context, mine Initialize) error {
	key := c.prefix + keyInitialize
	if mine.Entry.Created == 0 {
		return fmt.Errorf("delete %s: its creation version is missing", key)
	}
	_, err := c.backend.Apply(ctx, Txn{
		If: []Cond{{Key: key, Created: mine.Entry.Created, Version: mine.Entry.Version}},
		Do: []Write{{Key: key, Delete: true}},
	})
	return c.wrapError("delete", keyInitialize, err, "")
}

// PutHistory writes /history, only while leader is the current incarnation of the leader key.
func (c *Client) PutHistory(ctx context.Context, leader Meta, h History) error {
	if leader.Created == 0 {
		return c.wrapError("write", keyHistory, errors.New("the leader key's creation version is missing"), "")
	}
	value, err := Marshal(h)
	if err != nil {
		return fmt.Errorf("encode the history: %w", err)
	}
	_, err = c.backend.Apply(ctx, Txn{
		If: []Cond{{Key: c.prefix + keyLeader, Created: leader.Created, Value: []byte(c.name)}},
		Do: []Write{{Key: c.prefix + keyHistory, Value: value}},
	})
	return c.wrapError("write", keyHistory, err, "")
}
