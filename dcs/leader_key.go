package dcs

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// Acquire creates the leader key under this node's session, or, with Takeover, moves the one that
// an earlier run of this node left. ErrConflict means that the key is held, or that a key the
// decision was based on has changed. ErrUnknown means that it may have succeeded: call Load before
// retrying, as the key may be ours already.
//
// Acquire prolongs the session. As with a renewal, the TTL counts from the moment before the call.
// For a Dated session with a recent proven renewal, it counts from Held.Age before the reply.
//
// A zero in Expect stands for a key that is absent or, in the last Load, empty. With Takeover,
// Expect is not compared: the key's incarnation proves that no other node has led.
func (c *Client) Acquire(ctx context.Context, r Acquire) (Held, error) {
	data, err := c.encodeOwnMember(r.Member)
	if err != nil {
		return Held{}, err
	}
	if err := c.lockSession(ctx, "acquire"); err != nil {
		return Held{}, err
	}
	defer c.unlockSession()
	if c.session == nil {
		return Held{}, c.wrapError("acquire", keyLeader, ErrSessionLost, "")
	}
	tx, created := c.acquireTxn(r, data)
	if err := c.addRenewalWrite(&tx, 0); err != nil {
		return Held{}, err
	}
	a, age, err := c.applyAcquireTxn(ctx, tx)
	c.handleWriteError(err)
	if err != nil {
		if c.session != nil && !errors.Is(err, ErrConflict) && !errors.Is(err, ErrUnavailable) {
			c.setMayLead(true) // the write may have happened
		}
		return Held{}, c.wrapError("acquire", keyLeader, err, "")
	}
	c.setMayLead(true)
	c.recordMemberStored(data)
	if len(c.oldSessions) > 0 {
		c.closeOldSessions(ctx)
	}
	h := Held{
		Leader:  Meta{Version: a.Version, Created: a.Version, Session: c.session.ID()},
		TTL:     c.ttl(),
		Age:     age,
		Pace:    c.pace(),
		Version: a.Version,
	}
	if created {
		return h, nil
	}
	h.Leader, err = c.readLeader(ctx)
	return h, err
}

// applyAcquireTxn applies the transaction that takes the leader key. It also returns the age of the
// session's last proven renewal.
func (c *Client) applyAcquireTxn(ctx context.Context, tx Txn) (Applied, time.Duration, error) {
	if d, ok := c.session.(Dated); ok && d.Proven() < c.ttl()/2 {
		a, err := c.backend.Apply(ctx, tx)
		return a, d.Proven(), err
	}
	// An earlier keepalive may have been answered by a deposed leader of the store (safety 2.1).
	a, err := c.session.Confirm(ctx, tx)
	return a, 0, err
}

// acquireTxn builds the transaction that takes the leader key, and reports whether it creates the
// key.
func (c *Client) acquireTxn(r Acquire, data []byte) (tx Txn, created bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	leader, member := c.prefix+keyLeader, c.prefix+keyMembers+c.name
	tx.Do = []Write{{Key: leader, Value: []byte(c.name), Session: c.session}}
	if r.Takeover != nil || string(c.storedMember) != string(data) || c.storedMember == nil {
		tx.Do = append(tx.Do, Write{Key: member, Value: data, Session: c.session})
	}
	if t := r.Takeover; t != nil {
		tx.If = []Cond{
			{Key: leader, Created: t.Meta.Created, Session: t.Meta.Session, Value: []byte(c.name)},
			{Key: member, Session: t.Meta.Session},
		}
		return tx, false
	}
	created = c.lastLoad.emptyLeaderKey == nil
	if created {
		tx.If = append(tx.If, Cond{Key: leader, Absent: true})
	} else {
		empty := c.lastLoad.emptyLeaderKey
		tx.If = append(tx.If, Cond{Key: leader, Version: empty.Version, Created: empty.Created})
	}
	if r.Expect.Sync == 0 {
		r.Expect.Sync = c.lastLoad.emptySyncVersion
	}
	tx.If = append(tx.If,
		versionCond(c.prefix+keySync, r.Expect.Sync),
		versionCond(c.prefix+keyFailsafe, r.Expect.Failsafe),
		versionCond(c.prefix+keyHistory, r.Expect.History))
	if r.Timeline != 0 {
		tx.If = append(tx.If, versionCond(c.prefix+keyTanist, r.Expect.Reserved))
		tx.Do = append(tx.Do, c.reserveTimelineWrite(r.Timeline))
	}
	switch {
	case r.Expect.IgnoreInitialize:
	case r.Expect.InitializeCreated == 0:
		tx.If = append(tx.If, Cond{Key: c.prefix + keyInitialize, Absent: true})
	default:
		tx.If = append(tx.If, Cond{Key: c.prefix + keyInitialize, Created: r.Expect.InitializeCreated})
	}
	return tx, created
}

// reserveTimelineWrite is the write that reserves a timeline.
func (c *Client) reserveTimelineWrite(timeline uint32) Write {
	return Write{Key: c.prefix + keyTanist, Value: fmt.Appendf(nil, `{"timeline":%d}`, timeline)}
}

// versionCond is the condition that key is still at version v, or still absent.
func versionCond(key string, v Version) Cond {
	return Cond{Key: key, Version: v, Absent: v == 0}
}

// readLeader reads the leader key back after a write that may have started a new incarnation.
func (c *Client) readLeader(ctx context.Context) (Meta, error) {
	cluster, err := c.load(ctx, true)
	if err != nil {
		return Meta{}, c.wrapError("read back", keyLeader, fmt.Errorf("%w (%w)", ErrUnknown, err), "")
	}
	if !c.isOurLeaderKey(cluster.Leader, c.session) {
		c.setMayLead(false)
		// A key also goes with its session, and failsafe mode depends on that difference.
		if cluster.Leader == nil {
			if _, err := c.session.KeepAlive(ctx); errors.Is(err, ErrSessionLost) {
				c.dropSession()
				return Meta{}, c.wrapError("read back", keyLeader, err, "")
			}
		}
		return Meta{}, c.wrapError("read back", keyLeader, ErrConflict, "somebody has changed the leader key by hand")
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.leaderKey = cluster.Leader.Meta
	return c.leaderKey, nil
}

// setMayLead records whether the leader key may be bound to the session. It drops the cached values
// of the previous term.
func (c *Client) setMayLead(yes bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.mayLead, c.leaderKey, c.previousSessionID = yes, Meta{}, ""
	c.storedStatus, c.storedFailsafe = nil, nil
}

// ttl returns how long a renewal grants authority: the smaller of the requested and granted TTL.
func (c *Client) ttl() time.Duration { return min(c.requestedTTL, c.session.TTL()) }

// leaderKeyCond returns the condition that the leader key is still the incarnation that we hold.
func (c *Client) leaderKeyCond(l Meta) Cond {
	return Cond{Key: c.prefix + keyLeader, Created: l.Created, Session: l.Session, Value: []byte(c.name)}
}

// Release gives the leader key up. The last status, the member key and the deletion are one
// transaction, so that no node sees the leader key gone while our member key still shows a primary.
// It returns ErrConflict if the key was no longer ours.
func (c *Client) Release(ctx context.Context, r Release) error {
	data, err := c.encodeOwnMember(r.Member)
	if err != nil {
		return err
	}
	if err := c.lockSession(ctx, "release"); err != nil {
		return err
	}
	defer c.unlockSession()
	lead, err := c.currentLeaderKey(ctx, r.Leader)
	if err != nil {
		return c.wrapError("release", keyLeader, err, "")
	}
	tx := Txn{
		If: []Cond{c.leaderKeyCond(lead)},
		Do: []Write{
			{Key: c.prefix + keyLeader, Delete: true},
			{Key: c.prefix + keyMembers + c.name, Value: data, Session: c.session},
		},
	}
	c.addRenewalDelete(&tx)
	if err := c.addReleaseWrites(&tx, r); err != nil {
		return err
	}
	_, err = c.backend.Apply(ctx, tx)
	c.handleWriteError(err)
	switch {
	case err == nil:
		c.setMayLead(false)
		c.recordMemberStored(data)
	case errors.Is(err, ErrConflict):
		c.setMayLead(false)
	}
	return c.wrapError("release", keyLeader, err, "")
}

// addReleaseWrites adds the optional parts of r to its transaction.
func (c *Client) addReleaseWrites(tx *Txn, r Release) error {
	if r.Status != nil {
		value, err := c.encodeStatus(*r.Status)
		if err != nil {
			return err
		}
		tx.Do = append(tx.Do, Write{Key: c.prefix + keyStatus, Value: value})
	}
	switch {
	case r.Upgrade != nil:
		return c.addUpgradeCommit(tx, r.Upgrade)
	case r.Restore != nil:
		return c.addRestoreCommit(tx, r)
	case r.Sync != nil:
		w, err := c.syncWrite(r.Sync)
		tx.Do = append(tx.Do, w)
		return err
	}
	return nil
}

// encodeStatus encodes s. Like Patroni, it replaces nil slot fields with their last known values.
func (c *Client) encodeStatus(s Status) ([]byte, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	known := &c.lastLoad.status
	if s.Slots == nil {
		s.Slots = known.Slots
	}
	if s.RetainSlots == nil {
		s.RetainSlots = known.RetainSlots
	}
	known.Slots, known.RetainSlots = s.Slots, s.RetainSlots
	b, err := Marshal(s)
	if err != nil {
		return nil, fmt.Errorf("encode the status: %w", err)
	}
	return b, nil
}
