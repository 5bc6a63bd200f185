package dcs

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"time"
)

// KeepAlive prolongs this node's session and keeps its member key with it. It opens a session if
// there is none, if it was lost, or if it was asked for another TTL; the member key then moves to
// the new one before the old one is closed. If nothing has changed, it makes one request.
//
// While the leader key is ours, a changed TTL is left to Renew, which moves both keys in one
// transaction; while we bootstrap, it waits.
//
// A member key that an earlier run of this node left, together with the leader key and under the
// same session, is not touched before the takeover (see Acquire.Takeover) or the end of that
// session: it is the proof that the leader key was ours.
func (c *Client) KeepAlive(ctx context.Context, r KeepAlive) (Alive, error) {
	if c.name == "" || r.TTL <= 0 {
		return Alive{}, fmt.Errorf("keepalive: name %q and ttl %s: both are needed", c.name, r.TTL)
	}
	data, err := c.encodeOwnMember(r.Member)
	if err != nil {
		return Alive{}, err
	}
	if err := c.lockSession(ctx, "keepalive"); err != nil {
		return Alive{}, err
	}
	defer c.unlockSession()
	keep, err := c.shouldKeepSession(ctx, r.TTL)
	if err != nil {
		return Alive{}, err
	}
	if keep {
		v, err := c.session.KeepAlive(ctx)
		switch {
		case err == nil && c.isSessionRestored():
			return c.replaceSession(ctx, r, data)
		case err == nil:
			a := Alive{
				Session: c.session.ID(),
				TTL:     min(r.TTL, c.session.TTL()),
				Age:     c.provenAge(),
				Pace:    c.pace(),
				Version: v,
			}
			if !c.Attentive() {
				a.Version = 0 // unwatched member keys advance the version too
				return a, c.putMemberAfterKeepAlive(ctx, r.Member, data, v)
			}
			return a, c.putMember(ctx, r.Member, data)
		case !errors.Is(err, ErrSessionLost):
			return Alive{}, c.wrapError("keep alive the session of", keyMembers+c.name, err, "")
		}
		c.log.Info("the session was lost", "session", c.session.ID())
		c.dropSession()
	}
	return c.replaceSession(ctx, r, data)
}

// isSessionRestored reports whether a backup has brought the session back, and this node does not
// lead. Only a new session tells its member key from the backup's, which the leader waits for. The
// end of the old one deletes a leader key that the backup had for this node (safety 2.7).
func (c *Client) isSessionRestored() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.session.ID() == c.oldStoreSession && !c.mayLead && !c.bootstrapping
}

// provenAge returns the age of a Dated session's last proven renewal, and 0 for other sessions.
func (c *Client) provenAge() time.Duration {
	if d, ok := c.session.(Dated); ok {
		return d.Proven()
	}
	return 0
}

// pace returns the store's timing requirements for renewals of the session.
func (c *Client) pace() Pace {
	if p, ok := c.session.(Paced); ok {
		return p.Pace()
	}
	return Pace{}
}

// shouldKeepSession reports whether the current session stays in use: it was opened with ttl, or
// more than the member key is bound to it.
func (c *Client) shouldKeepSession(ctx context.Context, ttl time.Duration) (bool, error) {
	if c.session == nil {
		return false, nil
	}
	if err := c.resolvePendingRebind(ctx); err != nil {
		return false, c.wrapError("keep alive the session of", keyMembers+c.name, err, "")
	}
	if ttl == c.requestedTTL {
		return true, nil
	}
	if !c.mayHoldLockKeys() {
		return false, nil
	}
	return c.stillHoldsLockKeys(ctx)
}

// replaceSession opens a session to replace the current one, which may be nil and does not hold the
// leader key.
func (c *Client) replaceSession(ctx context.Context, r KeepAlive, data []byte) (Alive, error) {
	x, err := c.backend.OpenSession(ctx, r.TTL)
	if err != nil {
		return Alive{}, c.wrapError("open a session for", keyMembers+c.name, err, "")
	}
	c.adoptSession(x, r.TTL)
	if err := c.putMember(ctx, r.Member, data); err != nil {
		return Alive{}, err
	}
	return Alive{Session: x.ID(), TTL: min(r.TTL, x.TTL()), Pace: c.pace(), Opened: true}, nil
}

// adoptSession makes x the current session and queues the previous one for closing.
func (c *Client) adoptSession(x Session, asked time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.session != nil {
		c.oldSessions = append(c.oldSessions, c.session)
	}
	c.session, c.requestedTTL, c.storedMember = x, asked, nil
}

// putMember writes the member key under the session unless it is up to date, then ends superseded
// sessions.
func (c *Client) putMember(ctx context.Context, m MemberData, data []byte) error {
	return c.putMemberWithCheck(ctx, m, data, nil)
}

// putMemberWithCheck is putMember with an optional leader check, which runs only if the key is
// written.
func (c *Client) putMemberWithCheck(ctx context.Context, m MemberData, data []byte, check *leaderCheck) error {
	if !c.hasWrittenMember {
		if _, err := c.load(ctx, true); err != nil {
			return err
		}
		if c.hasKeysOfEarlierRun() {
			return nil
		}
	}
	if !c.isMemberStored(data) {
		tx := Txn{Do: []Write{c.memberWrite(data)}}
		c.addDepartureDelete(&tx)
		onCommit, err := c.addNewsWrite(m, &tx)
		if err != nil {
			return err
		}
		err = c.applyWithLeaderCheck(ctx, tx, check)
		c.handleWriteError(err)
		if err != nil {
			return c.wrapError("write", keyMembers+c.name, err, "")
		}
		c.recordMemberStored(data)
		onCommit()
	}
	if len(c.oldSessions) > 0 {
		c.closeOldSessions(ctx)
	}
	return nil
}

// memberWrite is the write of the member key, under the session.
func (c *Client) memberWrite(data []byte) Write {
	return Write{Key: c.prefix + keyMembers + c.name, Value: data, Session: c.session}
}

// isMemberStored reports whether the member key already holds data, under the session.
func (c *Client) isMemberStored(data []byte) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.storedMember != nil && bytes.Equal(c.storedMember, data)
}

// recordMemberStored records that the member key holds data, under the session.
func (c *Client) recordMemberStored(data []byte) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.hasWrittenMember, c.storedMember, c.announcedMember = true, data, nil
}

// handleWriteError drops the state that a failed write has made invalid or uncertain.
func (c *Client) handleWriteError(err error) {
	switch {
	case err == nil:
	case errors.Is(err, ErrSessionLost):
		c.dropSession()
	case errors.Is(err, ErrConflict), errors.Is(err, ErrUnavailable):
	default:
		c.invalidateWriteCache()
	}
}

// hasKeysOfEarlierRun reports whether the last Load showed the leader key and the member key of our
// name under one session that is not ours.
func (c *Client) hasKeysOfEarlierRun() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	l, m := c.lastLoad.leader, c.lastLoad.ownMember
	return l != nil && m != nil && l.Name == c.name && l.Meta.Session != "" &&
		l.Meta.Session == m.Session && (c.session == nil || m.Session != c.session.ID())
}

// PutMember publishes this node's member key under its session; an unchanged value is not written
// again. It needs a session: KeepAlive comes first. Like KeepAlive it leaves the key alone that an
// earlier run left as leader.
func (c *Client) PutMember(ctx context.Context, m MemberData) error {
	data, err := c.encodeOwnMember(m)
	if err != nil {
		return err
	}
	if err := c.lockSession(ctx, "put member"); err != nil {
		return err
	}
	defer c.unlockSession()
	if c.session == nil {
		return c.wrapError("write", keyMembers+c.name, ErrSessionLost, "")
	}
	return c.putMember(ctx, m, data)
}
