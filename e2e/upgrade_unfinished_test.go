//go:build linux

package e2e

import (
	"maps"
	"path/filepath"
	"slices"
	"testing"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/tier"
)

// releasesBeforeRestore have neither tanistctl restore nor tanistctl upgrade.
var releasesBeforeRestore = []string{"732c243", "c1d8c39", "858ce62f", "a7129f04"}

// TestUpgradeAfterRestore upgrades the agents between a restore and its --finish or --rollback.
func TestUpgradeAfterRestore(t *testing.T) {
	forEachEnding(t, func(t *testing.T, release testcluster.Programs, rollsBack bool) {
		dynamic := shortTimeouts()
		maps.Copy(dynamic, strictWithLongTTL())
		o := testcluster.Options{Nodes: 2, Dynamic: dynamic, Programs: release}
		b := &backedUp{cluster: newCluster(t, o), collect: func() {}}
		b.start("custom")
		b.query(b.leader, "create table beats (at timestamptz)")
		b.query(b.leader, "create table orders as select 1 n")
		b.backUp()
		target := b.now()
		b.query(b.leader, "insert into orders values (2)")
		b.switchData("--to", target)

		b.upgradeAgents(b.leader)
		b.awaitHealthy()
		b.checkEverywhere("1|1", ordersQuery)
		if rollsBack {
			b.switchData("--rollback")
			b.checkEverywhere("2|3", ordersQuery)
		}
		checkContains(t, b.ctl("restore", "--finish", "--force"), "will delete "+b.leader.DataDir+".before-")
		b.checkNoCopyIsLeft()
		b.checkNoFormerDataAreLeft()
		b.writeAndAwait(b.leader, "afterwards", b.Nodes...)
	})
}

// TestUpgradeWithKeeper upgrades the agents between a major upgrade and its --finish or --rollback.
func TestUpgradeWithKeeper(t *testing.T) {
	forEachEnding(t, func(t *testing.T, release testcluster.Programs, rollsBack bool) {
		u := startCommandCluster(t, majorUpgrades(t)[0], testcluster.Options{Dynamic: strictMode(), Programs: release})
		linked, keeper := u.roles()
		u.ctl(u.upgradeArgs()...)
		u.checkKeeper(keeper)

		u.upgradeAgents(u.leader)
		u.checkVersion(u.new, u.leader, linked)
		u.checkKeeper(keeper)
		want := u.new
		if rollsBack {
			u.ctl("upgrade", "--rollback", "--force")
			want = u.old
		}
		u.finish()
		u.checkVersion(want, u.Nodes...)
		u.writeAndAwait(u.leader, "afterwards", u.Nodes...)
	})
}

// forEachEnding runs a test with and without a rollback, for each release that has such commands.
func forEachEnding(t *testing.T, test func(t *testing.T, release testcluster.Programs, rollsBack bool)) {
	tier.NeedAll(t)
	for _, dir := range releaseDirs(t) {
		if slices.Contains(releasesBeforeRestore, filepath.Base(dir)) {
			continue
		}
		release, err := builtPrograms(t).Replace(dir)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(release.Remove)
		t.Run(filepath.Base(dir)+"/finish", func(t *testing.T) { test(t, release, false) })
		t.Run(filepath.Base(dir)+"/rollback", func(t *testing.T) { test(t, release, true) })
	}
}

// upgradeAgents moves all members and the tool to the present programs. The leader stays.
func (c *cluster) upgradeAgents(leader *testcluster.Node) {
	c.Programs = builtPrograms(c.t)
	for _, n := range c.Nodes {
		if n != leader {
			c.restartNodeWith(n, c.Programs)
		}
	}
	c.must(leader.Install(c.Programs))
	checkContains(c.t, c.ctl("reexec", "--force", "-r", "leader"), "Success")
}

// restartNodeWith stops a member cleanly, and starts it with other programs.
func (c *cluster) restartNodeWith(n *testcluster.Node, programs testcluster.Programs) {
	c.t.Helper()
	c.must(n.Install(programs))
	c.mustDo(n.Stop)
	c.must(n.Start())
}
