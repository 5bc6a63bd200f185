package nodetest

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/ha/synchronous"
)

// WaitForLeader waits until a running member accepts writes, all other running members stream from
// it, and the store shows that. It returns the leader's name. If names are given, the leader must
// be one of them. The keeper of a major upgrade is not waited for. The error for an ended ctx has
// the last decision of each node.
//
// In synchronous mode it also waits, for at most loop_wait, until a standby confirms commits and
// could take over. If no running member can, [Host.Write] fails afterwards in strict mode.
func (c *Cluster) WaitForLeader(ctx context.Context, names ...string) (string, error) {
	if len(names) == 0 {
		names = slices.Sorted(maps.Keys(c.members))
	}
	leader, err := c.waitForLeader(ctx, names)
	if err != nil {
		return "", fmt.Errorf("wait for %s to lead: %w%s", strings.Join(names, " or "), err, c.decisions())
	}
	return leader, nil
}

func (c *Cluster) waitForLeader(ctx context.Context, names []string) (string, error) {
	changed, stop := c.watch(ctx)
	defer stop()
	for ctx.Err() == nil {
		keys, err := c.Client().Load(ctx)
		if err != nil {
			return "", fmt.Errorf("read the store: %w", err)
		}
		// Ask the nodes too: a key may be that of an earlier node on the same host.
		if leader := keys.LeaderName(); slices.Contains(names, leader) && c.keysFollow(&keys) && c.nodesFollow(&keys) {
			c.awaitCommits(ctx, c.Node(leader))
			return leader, nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
	return "", context.Cause(ctx)
}

// awaitCommits gives a leader time to choose its synchronous standbys. It may never find enough.
func (c *Cluster) awaitCommits(ctx context.Context, leader *ha.Node) {
	if len(c.members) == 1 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, leader.Status().Settings.LoopWait)
	defer cancel()
	_, _ = leader.Wait(ctx, func(s *ha.Status) bool {
		key := synchronous.KeyOf(s.Cluster.Sync)
		isRunning := func(name string) bool { return c.Node(name) != nil }
		return !s.Settings.Sync.On() ||
			s.CommitsBlockedSince.IsZero() && key.Leader == s.Name && slices.ContainsFunc(key.Voters, isRunning)
	})
}

// watch sends after each change of the keys or of a node's status, until stop is called.
func (c *Cluster) watch(ctx context.Context) (_ <-chan struct{}, stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	changed := make(chan struct{}, 1)
	signal := func() {
		select {
		case changed <- struct{}{}:
		default: // the last change has not been received yet
		}
	}
	var watches sync.WaitGroup
	watches.Go(func() {
		for range c.Client().Watch(ctx) {
			signal()
		}
	})
	for _, m := range c.members {
		watches.Go(func() {
			// The error only says that ctx or the node has ended. Stop reports why a node did.
			_, _ = m.node.Wait(ctx, func(*ha.Status) bool { signal(); return false })
		})
	}
	return changed, func() { cancel(); watches.Wait() }
}

// keysFollow reports whether the keys of all running members show that they follow the leader.
func (c *Cluster) keysFollow(keys *dcs.Cluster) bool {
	leader := keys.Member(keys.LeaderName())
	if leader == nil || leader.Data.Role != dcs.RolePrimary {
		return false
	}
	for name := range c.members {
		if isKeeper(keys, name) {
			continue
		}
		m := keys.Member(name)
		if m == nil || m.Data.State != dcs.StateRunning || m.Data.Timeline != leader.Data.Timeline {
			return false
		}
		if name != leader.Name && m.Data.ReplicationState != "streaming" {
			return false
		}
	}
	return true
}

// nodesFollow reports whether the leader accepts writes, and all other running members stream.
func (c *Cluster) nodesFollow(keys *dcs.Cluster) bool {
	leader := keys.LeaderName()
	for name, m := range c.members {
		s := m.node.Status()
		sql := s.Observed.SQL
		streams := s.Cluster.LeaderName() == leader && sql != nil && sql.Replication() == "streaming"
		if name != leader && !streams && !isKeeper(keys, name) {
			return false
		}
	}
	node := c.Node(leader)
	return node != nil && node.Status().Writable(node.Now())
}

// isKeeper reports whether a member stays stopped on its data from before a major upgrade.
func isKeeper(keys *dcs.Cluster, name string) bool {
	u := keys.CurrentUpgrade()
	return u != nil && u.Keeper == name && !u.Finished
}

// decisions returns a line for each running node.
func (c *Cluster) decisions() string {
	var b strings.Builder
	for _, name := range slices.Sorted(maps.Keys(c.members)) {
		reason := c.Node(name).Status().Reason
		fmt.Fprintf(&b, "\n%s: %s (%s)", name, reason.Text, reason.Rule)
	}
	return b.String()
}
