package dcs

import (
	"bytes"
	"context"
	"errors"
)

// needsMemberWatch reports whether this node must be notified of every write of a member key. Every
// node must be while there is no leader, while a switchover or failover is requested, and until a
// new leader runs as primary. So must a leader with Patroni members, which do not write /news.
//
// Otherwise the watch is too costly: with fifteen members that write their position once per loop,
// these notifications are most of what the store sends. Three things make up for it. A member
// writes /news, which all nodes watch, when it creates its key or changes more than its position.
// Deletions are always reported. And the leader counts the members with each renewal
// (Held.Unheard), so that a new Patroni member gets its slot.
func (c *Client) needsMemberWatch(cluster *Cluster) bool {
	l := cluster.Leader
	if l == nil || cluster.Failover != nil {
		return true
	}
	leads, settled := l.Name == c.name || c.mayLead, false
	for i := range cluster.Members {
		m := &cluster.Members[i]
		if leads && m.Data.Tanist == "" {
			return true
		}
		settled = settled || m.Name == l.Name && m.Data.hasFinishedPromotion()
	}
	return !settled
}

// hasFinishedPromotion reports whether a leader has done what others wait for after a promotion.
func (m *MemberData) hasFinishedPromotion() bool {
	return m.State == StateRunning && (m.Role == RolePrimary || m.Role == RoleStandbyLeader) &&
		(m.CheckpointAfterPromote == nil || *m.CheckpointAfterPromote)
}

// quietWatcher returns the backend if it can filter out writes of member keys and this client
// belongs to a node. Otherwise it returns nil.
func (c *Client) quietWatcher() QuietWatcher {
	if q, ok := c.backend.(QuietWatcher); ok && c.name != "" {
		return q
	}
	return nil
}

// Attentive reports whether the node is notified of each write of a member key at the moment. It is
// for simulators that deliver hints themselves.
func (c *Client) Attentive() bool {
	if c.quietWatcher() == nil {
		return true
	}
	c.hints.mu.Lock()
	defer c.hints.mu.Unlock()
	return !c.hints.skipMembers
}

// addNewsWrite adds a write of /news to tx if more than the member's position has changed, or if
// its key may be gone. That notifies the nodes that do not watch member keys. Call onCommit after
// tx succeeded, and after recordMemberStored.
func (c *Client) addNewsWrite(m MemberData, tx *Txn) (onCommit func(), err error) {
	if c.quietWatcher() == nil {
		return func() {}, nil
	}
	m.XLogLocation, m.ReceiveLSN, m.ReplayLSN = 0, 0, 0
	data, err := encodeMember(m)
	if err != nil {
		return nil, err
	}
	c.mu.Lock()
	isStored := c.storedMember != nil
	c.mu.Unlock()
	if !isStored || !bytes.Equal(data, c.announcedMember) {
		tx.Do = append(tx.Do, Write{Key: c.prefix + keyNews, Value: []byte(c.name)})
	}
	return func() { c.announcedMember = data }, nil
}

// keepalivesPerLeaderCheck is how often a node without the member watch verifies that the leader
// key is still the one it read.
const keepalivesPerLeaderCheck = 6

// leaderCheck compares the leader key with the one that was read last. It detects a watch that was
// lost silently (safety 2.2). A newer store version cannot show that to a node without the member
// watch, because the members' positions advance the version too.
type leaderCheck struct {
	cond         Cond
	storeVersion Version // the store's version at the keepalive
}

// nextLeaderCheck counts a successful keepalive and returns the check to run now, or nil.
func (c *Client) nextLeaderCheck(reached Version) *leaderCheck {
	c.mu.Lock()
	l := c.lastLoad.leader
	c.mu.Unlock()
	if l == nil || reached == c.versionAtCheck {
		return nil
	}
	c.keepalivesSinceCheck++
	if c.keepalivesSinceCheck < keepalivesPerLeaderCheck {
		return nil
	}
	cond := Cond{Key: c.prefix + keyLeader, Created: l.Meta.Created, Version: l.Meta.Version}
	return &leaderCheck{cond, reached}
}

// recordLeaderCheck records the result of a check. A mismatch triggers a new read.
func (c *Client) recordLeaderCheck(p *leaderCheck, err error) {
	switch {
	case err == nil:
		c.keepalivesSinceCheck, c.versionAtCheck = 0, p.storeVersion
	case errors.Is(err, ErrConflict):
		c.hints.send(Hint{})
	}
}

// putMemberAfterKeepAlive is putMember plus the leader check, if one is due. Both share a
// transaction if the member key is written.
func (c *Client) putMemberAfterKeepAlive(ctx context.Context, m MemberData, data []byte, reached Version) error {
	p := c.nextLeaderCheck(reached)
	if p != nil && c.hasWrittenMember && c.isMemberStored(data) {
		_, err := c.backend.Apply(ctx, Txn{If: []Cond{p.cond}})
		c.recordLeaderCheck(p, err)
		p = nil
	}
	return c.putMemberWithCheck(ctx, m, data, p)
}

// applyWithLeaderCheck applies tx together with the optional check p. If the check fails, it
// applies tx without it.
func (c *Client) applyWithLeaderCheck(ctx context.Context, tx Txn, p *leaderCheck) error {
	if p != nil {
		proving := tx
		proving.If = []Cond{p.cond}
		_, err := c.backend.Apply(ctx, proving)
		c.recordLeaderCheck(p, err)
		if !errors.Is(err, ErrConflict) {
			return err
		}
	}
	_, err := c.backend.Apply(ctx, tx)
	return err
}
