package dcs

import (
	"context"
	"fmt"
)

// A leader or member key has no session if somebody wrote it by hand, or copied it from a backup.
// It never expires (safety 2.8).

// reportKeysWithoutSession reports such keys, with the command that deletes them.
func reportKeysWithoutSession(c *Cluster, prefix string) {
	if l := c.Leader; l != nil && l.Meta.Session == "" {
		c.addProblems(prefix+keyLeader, []string{fmt.Sprintf(
			"it has no session, so it never expires and no other member can become the leader; if %s is not the "+
				"primary, tanistctl failover --candidate NAME replaces it", quote(l.Name))})
	}
	for _, m := range c.Members {
		if m.Meta.Session == "" {
			c.addProblems(prefix+keyMembers+m.Name, []string{fmt.Sprintf(
				"it has no session, so it stays when the node is gone; "+
					"if no such agent runs, tanistctl remove-member %s deletes it", quote(m.Name))})
		}
	}
}

// DeleteKeysWithoutSession deletes the leader key and the member key of name, as far as seen shows
// them without a session. ErrConflict: one of them has been written since.
func (c *Client) DeleteKeysWithoutSession(ctx context.Context, seen *Cluster, name string) error {
	var tx Txn
	add := func(key string, m Meta) {
		if m.Session == "" {
			tx.If = append(tx.If, Cond{Key: c.prefix + key, Version: m.Version})
			tx.Do = append(tx.Do, Write{Key: c.prefix + key, Delete: true})
		}
	}
	if l := seen.Leader; l != nil && l.Name == name {
		add(keyLeader, l.Meta)
	}
	if m := seen.Member(name); m != nil {
		add(keyMembers+name, m.Meta)
	}
	if len(tx.Do) == 0 {
		return nil
	}
	_, err := c.backend.Apply(ctx, tx)
	return c.wrapError("delete", tx.Do[0].Key[len(c.prefix):], err, conflictHint(err))
}
