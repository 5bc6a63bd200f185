//go:build linux

package e2e

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/tier"
)

// startStrictPair starts two members with an archive, in strict synchronous mode.
func startStrictPair(t *testing.T) (c *cluster, leader, standby *testcluster.Node) {
	t.Helper()
	tier.NeedAll(t)
	c = startCluster(t, testcluster.Options{Nodes: 2, Config: withArchive})
	leader = c.awaitHealthy()
	c.patchConfig(leader, map[string]any{"ttl": 15, "synchronous_mode": true, "synchronous_mode_strict": true})
	c.awaitSynchronousStandby(leader)
	return c, leader, c.standby(leader)
}

// snapshot copies the data directory of a running server as it is at one moment.
func (c *cluster) snapshot(n *testcluster.Node) string {
	c.t.Helper()
	dir, pids := filepath.Join(c.Dir, "snapshot"), n.Server()
	signal := func(sig syscall.Signal) {
		for _, pid := range pids {
			_ = syscall.Kill(pid, sig) // a backend may have ended
		}
	}
	signal(syscall.SIGSTOP)
	defer signal(syscall.SIGCONT)
	c.run("cp", "-a", n.DataDir, dir)
	c.must(os.Remove(dir + "/postmaster.pid"))
	return dir
}

// restoreInPlace replaces the contents of a data directory, whose host is down.
func (c *cluster) restoreInPlace(n *testcluster.Node, from string) {
	c.t.Helper()
	c.run("find", n.DataDir, "-mindepth", "1", "-delete")
	c.run("cp", "-a", from+"/.", n.DataDir)
}

// TestLeaderFromASnapshot rolls the leader's disk back, and starts its agent while the leader key
// is still there. The standby has to lead, and the former leader catches up without a new copy.
//
//evidence:c17 may-skip
func TestLeaderFromASnapshot(t *testing.T) {
	c, leader, standby := startStrictPair(t)
	snapshot := c.snapshot(leader)
	c.checkReplication(leader, "acknowledged")
	c.mustDo(leader.KillHost)
	c.restoreInPlace(leader, snapshot)
	c.must(leader.Start())
	c.awaitLogLine(leader, "was rolled back.*releasing the leader key")
	if got := c.awaitHealthy(); got != standby {
		t.Fatalf("%s leads", got.Name)
	}
	c.checkReplication(standby, "later")
	c.awaitTables("acknowledged later")
	if log := leader.Log(); strings.Contains(log, "pg_rewind from") || strings.Contains(log, "reinitializing") {
		t.Error("the former leader has discarded data, although all of its WAL is the new leader's")
	}
}

// TestLeaderFromASnapshotOfItsTimeAsAStandby starts the agent only when the successor has replaced
// /status. The successor's /sync still lists the member, and only /history shows the rollback.
//
//evidence:c17 may-skip
func TestLeaderFromASnapshotOfItsTimeAsAStandby(t *testing.T) {
	c, first, second := startStrictPair(t)
	snapshot := c.snapshot(second)
	c.ctl("switchover", c.Scope, "--candidate", second.Name, "--force")
	c.checkReplication(second, "acknowledged")
	c.awaitSynchronousStandby(second)
	c.mustDo(second.KillHost)
	c.restoreInPlace(second, snapshot)
	eventually(t, "the successor writes /status", func() (bool, string) {
		kv, err := c.Store.Get(t.Context(), c.Key("status"))
		return err == nil && kv != nil && strings.Contains(string(kv.Value), `"tanist_leader":"`+first.Name) &&
			!strings.Contains(string(kv.Value), `"tanist_timeline":1`), fmt.Sprint(kv, err)
	})
	c.must(second.Start())
	c.awaitLogLine(second, "was rolled back: its WAL ends at .* on timeline 1")
	c.checkReplication(first, "later")
	c.awaitTables("acknowledged later")
}

// TestSnapshotStartedByHand lets a primary run on a snapshot before its agent starts. It is
// stopped, and does not lead under the next agent either, until an operator names it.
//
//evidence:c17 may-skip
func TestSnapshotStartedByHand(t *testing.T) {
	tier.NeedAll(t)
	c := startCluster(t, testcluster.Options{Nodes: 1})
	n := c.awaitHealthy()
	c.patchConfig(n, map[string]any{"ttl": 15})
	c.writeAndAwait(n, "kept")
	snapshot := c.snapshot(n)
	c.query(n, "create table lost as select generate_series(1, 5000)")
	c.mustDo(n.Stop)
	c.restoreInPlace(n, snapshot)
	c.must(n.StartServer())
	c.awaitRow(n, "kept")
	c.must(n.Start())
	const refusal = "is not eligible for promotion: a primary has run on an earlier state"
	c.awaitLogLine(n, refusal)
	c.mustDo(n.Stop)
	c.must(n.Start())
	c.awaitCtlOutput(refusal, "explain", c.Scope, n.Name)
	c.ctl("failover", c.Scope, "--candidate", n.Name, "--force")
	c.awaitTables("kept")
	eventually(t, "the mark is removed", func() (bool, string) {
		_, err := os.Stat(n.DataDir + "/tanist.replaced")
		return os.IsNotExist(err), "not yet"
	})
}

// TestVoterFromABackup loses both hosts, and restores the synchronous standby from a backup. It
// waits for the leader. When that has lost its disk too, an operator can let the backup lead.
//
//evidence:c17 may-skip
func TestVoterFromABackup(t *testing.T) {
	c, leader, standby := startStrictPair(t)
	c.checkReplication(leader, "in_the_backup")
	backup := c.baseBackup(leader)
	restore := func(n *testcluster.Node) {
		c.restoreInPlace(n, backup)
		c.must(n.Start())
		c.awaitLogLine(n, "is not eligible for promotion: .*tanistctl failover --candidate "+n.Name)
		if _, body, err := n.REST(t.Context(), http.MethodGet, "/patroni", nil); err != nil ||
			strings.Contains(body, `"xlog"`) {
			t.Fatalf("the restored member votes: %s (%v)", body, err)
		}
	}
	c.checkReplication(leader, "acknowledged")
	c.mustDo(leader.KillHost)
	c.mustDo(standby.KillHost)
	restore(standby)
	c.must(leader.Start())
	c.awaitTables("acknowledged in_the_backup")
	c.awaitSynchronousStandby(leader)

	c.mustDo(standby.Wipe)
	c.mustDo(leader.KillHost)
	restore(leader)
	c.ctl("failover", c.Scope, "--candidate", leader.Name, "--force")
	c.must(standby.Start())
	c.checkReplication(c.awaitHealthy(), "goes_on")
	c.awaitRow(standby, "in_the_backup")
}

// TestTimelineOfATestRestore leaves a foreign timeline in the archive, with the number that the
// next promotion reserves. After a power cut the cluster comes back with its own rows.
//
//evidence:c17 may-skip
func TestTimelineOfATestRestore(t *testing.T) {
	c, leader, standby := startStrictPair(t)
	test := c.baseBackup(leader)
	c.run("touch", test+"/recovery.signal")
	options := "-c listen_addresses= -c synchronous_standby_names= -c hot_standby=off -k " + test +
		" -c restore_command='" + c.restoreCommand() + "'"
	c.run(c.PGBin+"/pg_ctl", "start", "-D", test, "-l", test+".log", "-o", options)
	eventually(t, "the test restore archives its history", func() (bool, string) {
		_, err := os.Stat(c.Dir + "/archive/00000002.history")
		return err == nil, "not yet"
	})
	c.run(c.PGBin+"/pg_ctl", "stop", "-D", test)

	c.checkReplication(leader, "acknowledged")
	for _, n := range []*testcluster.Node{leader, standby} {
		c.mustDo(n.KillHost)
	}
	c.must(standby.Start())
	c.awaitNewLeader(leader)
	c.must(leader.Start())
	c.checkReplication(c.awaitHealthy(), "later")
	c.awaitTables("acknowledged later")
}

// TestStandbyClusterPromotedWhileDown has a source that began a timeline meanwhile. No key of the
// standby cluster records that timeline, and it must be replayed all the same.
//
//evidence:c17 may-skip
func TestStandbyClusterPromotedWhileDown(t *testing.T) {
	tier.NeedAll(t)
	main, c := startArchivePair(t)
	source, n := main.Nodes[0], c.Nodes[0]
	c.mustDo(n.Stop)
	main.mustDo(source.KillHost)
	main.run("touch", source.DataDir+"/standby.signal") // it has to be promoted
	main.must(source.Start())
	main.writeAndAwait(main.awaitHealthy(), "later")
	main.awaitQuery(source, "00000002", "select left(pg_walfile_name(pg_current_wal_lsn()), 8)")
	main.archiveNow(source)
	main.mustDo(source.KillHost)
	c.ctl("edit-config", c.Scope, "--force", "-s", "standby_cluster=null",
		"-s", "postgresql.recovery_conf.restore_command="+main.restoreCommand())
	c.must(n.Start())
	c.awaitTables("later")
}

// TestStandbyLeaderWithANamesake sets two sites up from one template. The second must not stream
// under the name of the first one's synchronous standby.
//
//evidence:c17 may-skip
func TestStandbyLeaderWithANamesake(t *testing.T) {
	first, leader, standby := startStrictPair(t)
	second := newStandbyCluster(t, 2, map[string]any{"host": leader.Host, "port": leader.PGPort}, "")
	for _, n := range second.Nodes {
		if n.Name == standby.Name {
			second.must(n.Start())
		}
	}
	second.writeAndAwait(leader, "copied", second.awaitStandbyLeader(nil))
	first.awaitQuery(leader, standby.Name+" sync, "+standby.Name+"@standby async",
		"select string_agg(application_name || ' ' || sync_state, ', ' order by length(application_name)) "+
			"from pg_stat_replication")
}
