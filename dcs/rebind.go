package dcs

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// rebindAttempt is an attempt to move the leader key and the member key to another session. It is
// kept while its outcome is unknown.
type rebindAttempt struct {
	to           Session
	requestedTTL time.Duration
	from         Meta // the leader key as the attempt's condition named it
	isFinal      bool // the write has either happened or never will
}

// rebind moves the leader key and the member key to a session with the requested TTL, and returns
// the resulting leader key. If no such session can be opened, the current one stays in use: a
// changed setting must not cost the leadership.
func (c *Client) rebind(ctx context.Context, r Renew, lead Meta) (Meta, error) {
	data, err := c.encodeOwnMember(r.Member)
	if err != nil {
		return Meta{}, err
	}
	// The condition needs the key's current version, so that rewriting the key fences the attempt.
	now, err := c.readLeader(ctx)
	if err != nil {
		return Meta{}, err
	}
	if now.Created != lead.Created {
		return Meta{}, ErrConflict
	}
	x, err := c.backend.OpenSession(ctx, r.TTL)
	if err != nil {
		c.log.Warn("the ttl change is postponed: cannot open a session", "ttl", r.TTL, "error", err)
		return lead, nil
	}
	m := &rebindAttempt{to: x, requestedTTL: r.TTL, from: now}
	_, err = c.backend.Apply(ctx, Txn{
		If: []Cond{c.exactLeaderKeyCond(now)},
		Do: []Write{
			{Key: c.prefix + keyLeader, Value: []byte(c.name), Session: x},
			{Key: c.prefix + keyMembers + c.name, Value: data, Session: x},
		},
	})
	switch {
	case err == nil:
	case errors.Is(err, ErrSessionLost): // the new one; the keys are where they were
		return lead, nil
	case errors.Is(err, ErrConflict), errors.Is(err, ErrUnavailable):
		c.oldSessions = append(c.oldSessions, x) // nothing is bound to it
		return Meta{}, fmt.Errorf("move to another session: %w", err)
	default:
		m.isFinal = errors.Is(err, ErrSettled)
		c.pendingRebind = m
		c.invalidateWriteCache()
		return Meta{}, fmt.Errorf("move to another session: %w", err)
	}
	c.completeRebind(m)
	c.recordMemberStored(data)
	c.closeOldSessions(ctx)
	return c.readLeader(ctx)
}

// exactLeaderKeyCond is like leaderKeyCond, and also requires the version of l.
func (c *Client) exactLeaderKeyCond(l Meta) Cond {
	cond := c.leaderKeyCond(l)
	cond.Version = l.Version
	return cond
}

// completeRebind adopts the new session after both keys were bound to it.
func (c *Client) completeRebind(m *rebindAttempt) {
	previous := c.session.ID()
	c.adoptSession(m.to, m.requestedTTL)
	c.setMayLead(true)
	c.pendingRebind, c.previousSessionID = nil, previous
	c.log.Info("leader and member key moved to another session",
		"from", previous, "to", m.to.ID(), "ttl", m.requestedTTL)
}

// resolvePendingRebind finds out whether a pending rebind took effect, and makes sure that it
// cannot take effect later. After success no rebind is pending.
func (c *Client) resolvePendingRebind(ctx context.Context) error {
	m := c.pendingRebind
	if m == nil {
		return nil
	}
	cluster, err := c.load(ctx, true)
	if err != nil {
		return err
	}
	switch l := cluster.Leader; {
	case c.isOurLeaderKey(l, m.to):
		c.completeRebind(m)
		c.leaderKey = l.Meta
		c.closeOldSessions(ctx)
		return nil
	case !c.isOurLeaderKey(l, c.session): // the attempt's condition can never hold again
		c.setMayLead(false)
	case m.isFinal: // no fencing is needed, and a full store would reject that write too
	case l.Meta.Version == m.from.Version && l.Meta.Created == m.from.Created:
		_, err := c.backend.Apply(ctx, Txn{ // rewrite the key, so that the attempt's condition fails
			If: []Cond{c.exactLeaderKeyCond(l.Meta)},
			Do: []Write{{Key: c.prefix + keyLeader, Value: []byte(c.name), Session: c.session}},
		})
		if errors.Is(err, ErrConflict) {
			err = fmt.Errorf("%w: the leader key is moving", ErrUnknown) // the next request reads again
		}
		if err != nil && !errors.Is(err, ErrSessionLost) {
			return fmt.Errorf("settle a move to another session: %w", err)
		}
		if err != nil { // the session has ended, and the rebind may have happened first
			return fmt.Errorf("settle a move to another session: %w", ErrUnknown)
		}
	}
	c.pendingRebind = nil
	c.oldSessions = append(c.oldSessions, m.to)
	return nil
}
