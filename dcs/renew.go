package dcs

import (
	"bytes"
	"context"
	"errors"
	"fmt"
)

// Renew proves that the leader key is still ours, and prolongs its session. On success the TTL
// counts from the moment before the call. ErrConflict and ErrSessionLost mean that leadership is
// lost: the key is gone, belongs to another node, or was recreated. After any other error the
// outcome is unknown, so retry. With nothing to write it costs a keepalive and one compare, unless
// the store asks for a [Renewal].
//
// A TTL other than the session's opens a new session, moves leader and member key to it in one
// transaction, and counts only after a renewal of that session; the old one is closed last. It
// waits while /initialize is bound to the session.
func (c *Client) Renew(ctx context.Context, r Renew) (Held, error) {
	if err := c.lockSession(ctx, "renew"); err != nil {
		return Held{}, err
	}
	defer c.unlockSession()
	lead, err := c.currentLeaderKey(ctx, r.Leader)
	if err == nil && r.TTL > 0 && r.TTL != c.requestedTTL && !c.isBootstrapping() {
		lead, err = c.rebind(ctx, r, lead)
	}
	if err != nil {
		return Held{}, c.wrapError("renew", keyLeader, err, "")
	}
	tx := Txn{If: []Cond{c.leaderKeyCond(lead)}}
	if r.Timeline != 0 { // no other node reserves while the key is ours
		tx.Do = append(tx.Do, c.reserveTimelineWrite(r.Timeline))
	}
	status, failsafe, err := c.addStatusAndFailsafeWrites(r, &tx)
	if err != nil {
		return Held{}, err
	}
	onCommit, err := c.addMemberWrite(r, &tx)
	if err != nil {
		return Held{}, err
	}
	if err := c.addRenewalWrite(&tx, r.StopsWithin); err != nil {
		return Held{}, err
	}
	if c.quietWatcher() != nil {
		tx.Count = c.prefix + keyMembers
	}
	a, err := c.session.Confirm(ctx, tx)
	ttl := c.ttl()   // the session may have moved to a server that grants it less time
	pace := c.pace() // and the next attempt may need more
	if errors.Is(err, ErrConflict) {
		c.setMayLead(false)
	}
	c.handleWriteError(err)
	if err != nil {
		return Held{TTL: ttl, Pace: pace}, c.wrapError("renew", keyLeader, err, "")
	}
	c.mu.Lock()
	c.mayLead, c.storedStatus, c.storedFailsafe = true, status, failsafe
	unheard := tx.Count != "" && a.Count != c.lastLoad.memberCount
	c.mu.Unlock()
	onCommit()
	return Held{Leader: lead, TTL: ttl, Pace: pace, Version: a.Version, Unheard: unheard}, nil
}

// addMemberWrite adds the write of the member key to tx, if it is requested and needed. Call
// onCommit after tx succeeded.
func (c *Client) addMemberWrite(r Renew, tx *Txn) (onCommit func(), err error) {
	data, err := c.encodeOwnMember(r.Member)
	if err != nil || !r.Publish || c.isMemberStored(data) {
		return func() {}, err
	}
	tx.Do = append(tx.Do, c.memberWrite(data))
	c.addDepartureDelete(tx)
	onNewsCommit, err := c.addNewsWrite(r.Member, tx)
	return func() { c.recordMemberStored(data); onNewsCommit() }, err
}

// addStatusAndFailsafeWrites adds writes of /status and /failsafe to tx if they have changed. It
// returns the values that both keys hold after tx.
func (c *Client) addStatusAndFailsafeWrites(r Renew, tx *Txn) (status, failsafe []byte, err error) {
	c.mu.Lock()
	status, failsafe = c.storedStatus, c.storedFailsafe
	c.mu.Unlock()
	if r.Status != nil {
		value, err := c.encodeStatus(*r.Status)
		if err != nil {
			return nil, nil, err
		}
		if status == nil || !bytes.Equal(value, status) {
			tx.Do = append(tx.Do, Write{Key: c.prefix + keyStatus, Value: value})
		}
		status = value
	}
	if r.Failsafe != nil {
		value, err := Marshal(r.Failsafe)
		if err != nil {
			return nil, nil, fmt.Errorf("encode failsafe: %w", err)
		}
		if failsafe == nil || !bytes.Equal(value, failsafe) {
			tx.Do = append(tx.Do, Write{Key: c.prefix + keyFailsafe, Value: value})
		}
		failsafe = value
	}
	return status, failsafe, nil
}

// currentLeaderKey returns the current form of the leader key that the caller last held, since a
// rebind may have moved it. It fails with ErrConflict if the key cannot be ours, and with
// ErrSessionLost if there is no session.
func (c *Client) currentLeaderKey(ctx context.Context, held Meta) (Meta, error) {
	if c.session == nil {
		return Meta{}, ErrSessionLost
	}
	if err := c.resolvePendingRebind(ctx); err != nil {
		return Meta{}, err
	}
	switch {
	case held.Session == c.session.ID() && held.Created != 0:
		return held, nil
	case held.Session == "" || held.Session != c.previousSessionID:
		return Meta{}, ErrConflict
	case c.leaderKey.Created != 0:
		return c.leaderKey, nil
	}
	return c.readLeader(ctx)
}
