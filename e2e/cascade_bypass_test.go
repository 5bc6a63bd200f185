//go:build linux

package e2e

import (
	"context"
	"testing"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/tier"
)

// TestSetupCascadeCannotBecomeSynchronous checks that the commands which need that say so.
func TestSetupCascadeCannotBecomeSynchronous(t *testing.T) {
	tier.NeedAll(t)
	t.Parallel()
	c := startCluster(t, testcluster.Options{Nodes: 3, Dynamic: strictMode()})
	relay, last := c.standbys(c.awaitHealthy())
	c.setTags(last, map[string]any{"replicatefrom": relay.Name})
	c.awaitStreamsTo(relay, last)
	c.awaitCtlOutput("streams from "+relay.Name, "switchover", "--candidate", last.Name, "--dry-run")
	c.checkCtlFails("until you remove its tag replicatefrom", "pause", "--member", relay.Name)
}

// TestSetupCascadeAfterReinit replaces the upstream of a cascading standby by a copy that lacks the
// WAL that this standby needs. The standby gets it from the leader, and returns without a restart.
func TestSetupCascadeAfterReinit(t *testing.T) {
	tier.NeedAll(t)
	t.Parallel()
	c := startCluster(t, testcluster.Options{Nodes: 3})
	leader := c.awaitHealthy()
	relay, last := c.standbys(leader)
	c.setTags(last, map[string]any{"replicatefrom": relay.Name})
	c.awaitStreamsTo(relay, last)

	c.mustDo(last.Stop)
	c.query(leader, "create table missed ()")
	c.query(leader, "select pg_switch_wal()::text")
	c.ctl("reinit", c.Scope, relay.Name, "--force", "--wait")
	c.must(last.Start())
	c.mustDo(func(ctx context.Context) error { return last.WaitLog(ctx, relay.Name+" sends no WAL") })
	before, _ := last.Postmaster()

	c.awaitStreamsTo(relay, last)
	c.writeAndAwait(leader, "later", last)
	c.awaitStreamsTo(relay, last)
	if after, _ := last.Postmaster(); after != before {
		t.Errorf("the standby was restarted: postmaster %d, then %d", before, after)
	}
}
