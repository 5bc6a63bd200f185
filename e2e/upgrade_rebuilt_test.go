//go:build linux

package e2e

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/tier"
)

// TestUpgradeRebuiltCluster upgrades the agent between init --from-backup and its --finish.
func TestUpgradeRebuiltCluster(t *testing.T) {
	h, source := spareHostOfRelease(t)
	source.mustDo(source.leader.Wipe)
	// The restored archive_command names the lost host's file.
	h.run("ln", "-sf", h.node.Dir+"/pgbackrest.conf", source.leader.Dir+"/pgbackrest.conf")
	h.initAndUpgrade("--scope", "demo", "--from-backup")

	h.query(h.node, "insert into orders values (2)")
	h.initFromBackup(0, "nothing is restored")
	h.archiveNow(h.node)
	if former, _ := filepath.Glob(h.node.DataDir + ".before-*"); len(former) == 0 {
		t.Fatal("the restore does not await its --finish")
	}
	checkContains(t, h.ownCtl("restore", "--finish", "--force"), "will delete "+h.node.DataDir+".before-")
	(&backedUp{cluster: h.cluster}).checkNoFormerDataAreLeft()
	h.awaitQuery(h.node, "2|3", ordersQuery)
}

// TestUpgradeStagingCopy checks that a copy stays detached from its source.
func TestUpgradeStagingCopy(t *testing.T) {
	h, _ := spareHostOfRelease(t)
	h.initAndUpgrade("--scope", "staging", "--copy-of", "demo")

	h.query(h.node, "insert into orders values (2)")
	h.awaitQuery(h.node, "2|3", ordersQuery)
	h.awaitQuery(h.node, "off||f|t", "select concat_ws('|', current_setting('archive_mode'), "+
		"current_setting('restore_command'), subenabled, subslotname is null) from pg_subscription")
}

// TestUpgradeKeepsFilesSetAside lets 0.7.0 rename a relation file. It may hold rows, so the present
// release must neither delete it nor rename it back.
func TestUpgradeKeepsFilesSetAside(t *testing.T) {
	c := startCluster(t, testcluster.Options{Nodes: 2, Programs: programsOf070(t)})
	first := c.awaitHealthy()
	second := c.standby(first)
	switchTo := func(n *testcluster.Node) {
		c.ctl("switchover", "--force", "--candidate", n.Name)
		c.writeAndAwait(c.awaitHealthy(), "on_"+n.Name+"_"+c.query(n, "select txid_current()"), c.Nodes...)
	}
	c.query(first, "create table orders as select 1 n")
	c.query(first, "checkpoint")
	table := filepath.Join(first.DataDir, c.query(first, "select pg_relation_filepath('orders')"))
	rows, err := os.ReadFile(table)
	c.must(err)
	database := filepath.Dir(table)
	c.run("cp", table, database+"/40000") // a number that is not assigned yet
	checkSetAside := func() {
		t.Helper()
		files, _ := filepath.Glob(database + "/*40000*")
		now, err := os.ReadFile(database + "/pgsql_tmp.orphaned.40000")
		if len(files) != 1 || err != nil || !slices.Equal(now, rows) {
			t.Fatalf("the files are %v, want only the one that was set aside, with its content: %v", files, err)
		}
	}
	switchTo(second)
	checkSetAside()

	c.upgradeAgents(second)
	c.awaitHealthy()
	switchTo(first)
	switchTo(second)
	checkSetAside()
}

// programsOf070 are those of the first release that has init --from-backup, and of the only one
// that sets relation files aside.
func programsOf070(t *testing.T) testcluster.Programs {
	tier.NeedAll(t)
	release, err := builtPrograms(t).Replace(releaseDir(t, "eed64503"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(release.Remove)
	return release
}

// spareHostOfRelease has 0.7.0, and the backup of a source with one order and a subscription.
func spareHostOfRelease(t *testing.T) (h *spareHost, source *backedUp) {
	o := testcluster.Options{Nodes: 1, Dynamic: shortTimeouts(), Programs: programsOf070(t)}
	source = &backedUp{cluster: newCluster(t, o), collect: func() {}}
	source.start("pgbackrest")
	source.query(source.leader,
		"create subscription orders connection 'host=/publisher' publication p with (connect = false)")
	source.backUp()
	source.query(source.leader, "create table orders as select 1 n")
	source.archive("last")

	h = newSpareHost(t, source)
	h.Programs = o.Programs
	h.must(h.node.Install(o.Programs))
	h.must(os.Remove(h.toolFile)) // the release gets no options that only its successors override
	h.must(os.Symlink(h.node.Dir+"/pgbackrest.conf", h.toolFile))
	return h, source
}

// initAndUpgrade restores the backup, and then restarts the member with the present programs.
func (h *spareHost) initAndUpgrade(args ...string) {
	command := slices.Concat([]string{"env"}, h.environ, []string{h.Programs.Tanist(), "init", "--force", "--no-start",
		"--config", h.node.ConfigFile, "--name", "spare", "--address", h.node.Host, "--data-dir", h.node.DataDir}, args)
	h.run(command...)
	h.mustDo(h.startAgent)
	h.run(command...)
	h.awaitQuery(h.node, "1|1", ordersQuery)

	h.Programs = builtPrograms(h.t)
	h.restartNodeWith(h.node, h.Programs)
	h.awaitQuery(h.node, "false", "select pg_is_in_recovery()")
}

// ownCtl runs tanistctl with the file that init has written.
func (h *spareHost) ownCtl(args ...string) string {
	h.t.Helper()
	ctx, cancel := h.ctx()
	defer cancel()
	out, code, err := h.Run(ctx, append([]string{h.Programs.Tanistctl(), "-c", h.node.ConfigFile}, args...)...)
	if err != nil || code != 0 {
		h.t.Fatalf("tanistctl %s: exit %d, %v\n%s", strings.Join(args, " "), code, err, out)
	}
	return out
}
