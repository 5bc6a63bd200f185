//go:build linux

package e2e

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
)

// TestMajorUpgrade plays the upgrade by hand on the embedded etcd, with all that an upgrade must
// keep: strict synchronous mode, failsafe mode, config_dir, slots and an archive.
func TestMajorUpgrade(t *testing.T) {
	for _, versions := range majorUpgrades(t) {
		t.Run(versions.String(), func(t *testing.T) {
			u := startUpgradeCluster(t, versions, testcluster.EmbedEtcdStore, true)
			u.query(u.leader, "select pg_create_logical_replication_slot('own', 'pgoutput')")
			u.query(u.leader, "select pg_replication_slot_advance(slot_name, pg_current_wal_lsn()) "+
				"from pg_replication_slots where slot_type = 'logical'")
			u.stopAndUpgrade()
			u.play(u.leader, stepAdopt)
			u.restartAgents(u.leader)
			u.awaitLeader(u.leader)
			u.expect(u.leader, "true", "select current_setting('synchronous_standby_names') <> ''")
			u.restartAgents(u.standbys...)
			u.checkUpgraded()

			slots := "select string_agg(slot_name, ' ' order by slot_name) from pg_replication_slots " +
				"where slot_name not like 'n_'"
			if versions.old.major >= 17 {
				u.awaitQuery(u.leader, "backup changes own", slots)
			} else {
				u.awaitQuery(u.leader, "backup changes", slots)
			}
			segment := u.query(u.leader, "select pg_walfile_name(pg_switch_wal())")
			eventually(t, segment+" is in the new archive", func() (bool, string) {
				_, err := os.Stat(filepath.Join(u.archive(versions.new), segment))
				return err == nil, fmt.Sprint(err)
			})
			u.awaitSyncKey("a standby is synchronous", func(v string) bool { return strings.Contains(v, `by":"n`) })
			u.ctl("switchover", "--force", "--allow-slot-loss") // these slots have no consumers
			u.writeAndAwait(u.awaitHealthy(), "after_switchover", u.Nodes...)
		})
	}
}

// TestMajorUpgradeOnOtherStores plays the page on Consul and ZooKeeper.
func TestMajorUpgradeOnOtherStores(t *testing.T) {
	versions := majorUpgrades(t)[0]
	for _, kind := range []testcluster.Kind{testcluster.ConsulStore, testcluster.ZooKeeperStore} {
		t.Run(string(kind), func(t *testing.T) {
			u := startUpgradeCluster(t, versions, kind, false)
			u.stopAndUpgrade()
			u.play(u.leader, stepAdopt)
			u.restartAgents(u.leader)
			u.restartAgents(u.standbys...)
			u.checkUpgraded()
		})
	}
}

// TestMajorUpgradeWithoutAgents: on a separate store the agents may be stopped instead of paused.
func TestMajorUpgradeWithoutAgents(t *testing.T) {
	u := startUpgradeCluster(t, majorUpgrades(t)[0], testcluster.EtcdStore, false)
	u.play(u.leader, stepCheck)
	for _, n := range append(slices.Clone(u.standbys), u.leader) {
		u.mustDo(n.Stop)
	}
	u.play(u.leader, stepUpgrade)
	u.configure(u.new, u.Nodes...)

	// An agent that is started too early leaves the directory as it is.
	u.must(u.leader.Start())
	u.mustDo(func(ctx context.Context) error { return u.leader.WaitLog(ctx, "run tanistctl adopt-upgrade") })
	u.mustDo(func(ctx context.Context) error { _, err := u.leader.Exit(ctx); return err })

	u.succeeds(u.leader, "now uses the data")
	u.must(u.StartAll())
	u.checkUpgraded()
}

// TestMajorUpgradeMistakes: the command refuses what could lose data, and a member that has missed
// the upgrade neither leads nor loses its data.
//
//evidence:c18 may-skip
func TestMajorUpgradeMistakes(t *testing.T) {
	u := startUpgradeCluster(t, majorUpgrades(t)[0], testcluster.EtcdStore, false)
	present, away := u.standbys[0], u.standbys[1]
	u.refuses(present, u.leader.Name+" was the last leader", "--check")
	u.play(u.leader, stepCheck)
	u.play(u.leader, stepStopLeader)
	u.restartAgents(u.leader) // a start as a standby would empty the unlogged tables
	u.awaitCtlOutput("the server is down, and stays down", "explain", u.leader.Name)
	u.refuses(u.leader, "has the cluster's current data")
	u.configure(u.new, u.leader)
	u.refuses(u.leader, "is not an upgrade of the cluster's data") // only initdb has run
	u.play(u.leader, stepUpgrade)
	u.awaitCtlOutput("pg_upgrade --link has disabled", "explain", u.leader.Name)
	u.checkCtlFails("a major upgrade of "+u.leader.Name+" is half done", "resume")
	u.refuses(u.leader, "not all servers are stopped")

	u.play(present, stepStopStandby)
	u.mustDo(away.Stop) // in maintenance mode its server goes on
	u.refuses(u.leader, "no agent answers for "+away.Name)
	u.succeeds(u.leader, "now uses the data", "--assume-stopped", away.Name) // untrue, so that it comes back running
	u.succeeds(u.leader, "nothing to do")
	u.refuses(present, "may be run on one member only")

	// Nobody leads. One member with old data comes back as a primary, the other is asked to lead.
	u.shell(away, "$OLD_BIN/pg_ctl promote -D $OLD_DATA")
	u.must(away.Start())
	u.awaitCtlOutput("from before the major upgrade", "explain", away.Name)
	if code := away.HealthStatus(t.Context(), "/primary"); code != http.StatusServiceUnavailable {
		t.Errorf("/primary of an old primary: %d", code)
	}
	u.ctl("resume")
	eventually(t, "the old primary is stopped", func() (bool, string) {
		_, runs := away.Postmaster()
		return !runs, "it runs"
	})
	u.awaitCtlOutput("the data directory of "+present.Name+" is from before the major upgrade", "list")
	u.checkCtlFails("", "failover", "--candidate", present.Name, "--force")
	u.checkRefused(present, "/restart", map[string]any{}, http.StatusServiceUnavailable, "before the major upgrade")

	if kv, err := u.Store.Get(t.Context(), u.Key("tanist")); kv != nil || err != nil {
		t.Fatalf("a member has acquired the leader key: %v, %v", kv, err)
	}

	// The first starts fail. That must not cost the unlogged tables.
	autoConf := filepath.Join(u.leader.DataDir, "postgresql.auto.conf")
	u.shell(u.leader, "echo 'no_such_parameter = 1' >> "+autoConf)
	u.restartAgents(u.leader)
	eventually(t, "three starts have failed", func() (bool, string) {
		out, _, _ := u.Ctl(t.Context(), "explain", u.leader.Name)
		return regexp.MustCompile(`failed ([3-9]|\d\d+) times`).MatchString(out), out
	})
	u.shell(u.leader, "sed -i /no_such_parameter/d "+autoConf)
	u.awaitLeader(u.leader)

	u.checkRefused(away, "/reinitialize", map[string]any{}, http.StatusServiceUnavailable, "before the major upgrade")
	u.succeeds(u.leader, "nothing to do")
	u.refuses(present, u.leader.Name+" holds the leader key", "--rollback")
	u.configure(u.new, u.standbys...)
	u.restartAgents(u.standbys...)
	u.checkUpgraded()
}

// TestMajorUpgradeWayBack takes the three ways back of the page, one after the other.
func TestMajorUpgradeWayBack(t *testing.T) {
	u := startUpgradeCluster(t, majorUpgrades(t)[0], testcluster.EmbedEtcdStore, true)

	u.stopAndUpgrade()
	u.configure(u.old, u.Nodes...)
	u.play(u.leader, "Before adopt-upgrade")
	u.checkData(u.old, "100")
	u.removeNewVersion()

	u.stopAndUpgrade()
	u.play(u.leader, stepAdopt)
	u.configure(u.old, u.Nodes...)
	u.play(u.leader, "After adopt-upgrade, before the first start")
	u.checkData(u.old, "100")
	u.removeNewVersion()

	u.stopAndUpgrade()
	u.play(u.leader, stepAdopt)
	u.restartAgents(u.leader)
	u.restartAgents(u.standbys...)
	u.checkUpgraded()
	u.query(u.leader, "insert into kept values (0)")
	u.ctl("pause", "--wait")
	for _, n := range append([]*testcluster.Node{u.leader}, u.standbys...) {
		u.shell(n, "$NEW_BIN/pg_ctl stop -D $NEW_DATA")
	}
	u.configure(u.old, u.Nodes...)
	u.shell(u.leader, "mv $OLD_DATA/global/pg_control.old $OLD_DATA/global/pg_control") // against the page
	upgraded := u.leader
	u.refuses(upgraded, "the new version was started", "--rollback")
	u.shell(upgraded, "mv $OLD_DATA $OLD_DATA.unusable")
	if out := u.play(u.standbys[0], "After the first start"); strings.Contains(out, "may also be missing") {
		t.Errorf("a standby that has all WAL is doubted:\n%s", out)
	}
	u.restartAgents(u.standbys[0], u.standbys[1], upgraded)
	u.leader = u.awaitHealthy()
	u.checkData(u.old, "0")
}
