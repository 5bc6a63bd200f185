//go:build linux

package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/tanist-ha/tanist/internal/testing/routetest"
	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/upgrade"
)

// commandCluster is a cluster that is upgraded by tanistctl upgrade.
type commandCluster struct {
	*cluster
	versionPair
	leader *testcluster.Node
}

// strictMode has a ttl that lets a busy machine keep its keys, and a lost host fail over soon.
func strictMode() map[string]any {
	return map[string]any{
		"synchronous_mode": true, "synchronous_mode_strict": true, "failsafe_mode": true,
		"ttl": 20, "loop_wait": 2, "retry_timeout": 8,
	}
}

// startCommandCluster starts the old version, with rows, a setting, and a second timeline.
func startCommandCluster(t *testing.T, versions versionPair, o testcluster.Options) *commandCluster {
	o.PGBin = versions.old.bin
	// Only the binaries of the new version have to be found, wherever they are installed.
	o.Env = append(o.Env, "PATH="+versions.new.bin+":"+os.Getenv("PATH")+":/usr/sbin:/sbin")
	u := &commandCluster{cluster: startCluster(t, o), versionPair: versions}
	if u.leader = u.awaitHealthy(); len(u.Nodes) > 1 {
		u.switchOver()
	}
	u.query(u.leader, "alter system set lock_timeout = '77s'")
	u.query(u.leader, "create table kept as select generate_series(1, 1000) n")
	u.query(u.leader, "create index on kept (n)")
	u.query(u.leader, "create unlogged table unlogged_rows as select generate_series(1, 100) n")
	return u
}

func (u *commandCluster) switchOver(options ...string) {
	u.t.Helper()
	eventually(u.t, "a switchover", func() (bool, string) { // it is refused until a standby is synchronous
		out, code, err := u.Ctl(u.t.Context(), append([]string{"switchover", "--force"}, options...)...)
		return code == 0 && err == nil, out
	})
	u.leader = u.awaitHealthy()
}

func (u *commandCluster) upgradeArgs(options ...string) []string {
	return append([]string{"upgrade", "--force", "--new-version", strconv.Itoa(u.new.major)}, options...)
}

// roles are the standby that links its files and the keeper, as the command chooses them.
func (u *commandCluster) roles() (linked, keeper *testcluster.Node) {
	others := slices.DeleteFunc(slices.Clone(u.Nodes), func(n *testcluster.Node) bool { return n == u.leader })
	return others[0], others[len(others)-1]
}

// checkVersion waits until these members run that version, and have the rows.
func (u *commandCluster) checkVersion(v installed, nodes ...*testcluster.Node) {
	u.t.Helper()
	for _, n := range nodes {
		u.awaitQuery(n, fmt.Sprint(v.major, "|1000"),
			"select current_setting('server_version_num')::int / 10000 || '|' || count(*) from kept")
	}
}

func (u *commandCluster) checkUnlogged(want string) {
	u.t.Helper()
	u.awaitQuery(u.leader, want, "select count(*) from unlogged_rows")
}

// finish ends the way back, and checks that all members stream and keep nothing beside their data.
func (u *commandCluster) finish() {
	u.t.Helper()
	u.ctl("upgrade", "--finish", "--force")
	u.leader = u.awaitHealthy()
	u.checkNothingIsLeft()
}

func (u *commandCluster) checkNothingIsLeft() {
	u.t.Helper()
	for _, n := range u.Nodes {
		for _, pattern := range []string{".old-*", ".upgrading*"} {
			if left, _ := filepath.Glob(n.DataDir + pattern); len(left) > 0 {
				u.t.Errorf("%v was not deleted", left)
			}
		}
	}
}

// checkFiles runs pg_amcheck on a member, and pg_checksums while its server is stopped.
func (u *commandCluster) checkFiles(n *testcluster.Node) {
	u.t.Helper()
	u.awaitQuery(n, "1", "select count(*) from pg_extension where extname = 'amcheck'")
	u.run(u.new.bin+"/pg_amcheck", "-h", n.Host, "-p", strconv.Itoa(n.PGPort), "-U", "postgres", "--heapallindexed",
		"--exclude-table=unlogged_rows", "postgres")
	u.ctl("pause", "--wait")
	u.run(u.new.bin+"/pg_ctl", "stop", "-D", n.DataDir)
	u.run(u.new.bin+"/pg_checksums", "--check", "-D", n.DataDir)
	u.ctl("resume")
}

// TestMajorUpgradeCommand upgrades a strict cluster of three under clients of PgBouncer.
// UPGRADE_MEGABYTES sets the size of its tables, and UPGRADE_TABLES adds that many small ones.
//
//evidence:upgrade may-skip
//tier:newest
func TestMajorUpgradeCommand(t *testing.T) {
	megabytes, _ := strconv.Atoi(os.Getenv("UPGRADE_MEGABYTES"))
	tables, _ := strconv.Atoi(os.Getenv("UPGRADE_TABLES"))
	if megabytes+tables == 0 { // else its times are wanted
		t.Parallel()
	}
	for _, versions := range majorUpgrades(t) {
		t.Run(versions.String(), func(t *testing.T) {
			u := startCommandCluster(t, versions, testcluster.Options{Dynamic: strictMode()})
			u.addBallast(megabytes)
			u.addTables(tables)
			linked, keeper := u.roles()
			t.Log(u.ctl(u.upgradeArgs("--check")...))
			u.checkNothingIsLeft()

			u.upgradeUnderClients()
			u.checkVersion(u.new, u.leader, linked)
			u.checkUnlogged("100")
			u.awaitQuery(u.leader, "77s|1", "select current_setting('lock_timeout') || '|' || count(*) from pg_stats "+
				"where tablename = 'kept'")
			u.checkKeeper(keeper)
			if _, since, _ := strings.Cut(linked.Log(), "rule=upgrade.link"); strings.Contains(since, "rule=empty.") {
				t.Errorf("%s was cloned", linked.Name)
			}
			u.checkCtlFails("still keep their data", "upgrade", "--force", "--new-version", "99")
			checkContains(t, u.ctl(u.upgradeArgs()...), "Nothing to do")

			u.query(u.leader, "create extension amcheck")
			u.checkFiles(linked)
			u.finish()
			u.checkVersion(u.new, keeper)
			u.switchOver("--candidate", linked.Name)
			u.query(linked, "update kept set n = -n")
			u.checkFiles(linked)
			u.checkCtlFails("can no longer be rolled back", "upgrade", "--rollback", "--force")
		})
	}
}

// addBallast adds tables in steps, so that no statement or standby takes long.
func (u *commandCluster) addBallast(megabytes int) {
	const step = 50
	u.query(u.leader, "create table ballast (filler text)")
	for i := 0; i < megabytes; i += step {
		u.query(u.leader, fmt.Sprintf("insert into ballast select repeat('x', 1130) from generate_series(1, %d)",
			min(step, megabytes-i)*128*7))
		u.writeAndAwait(u.leader, fmt.Sprint("after_ballast", i), u.Nodes...)
		u.query(u.leader, fmt.Sprint("drop table after_ballast", i))
	}
}

// addTables adds tables with an index and a TOAST table each.
func (u *commandCluster) addTables(count int) {
	const step = 250 // all their locks fit
	for i := 0; i < count; i += step {
		u.query(u.leader, fmt.Sprintf(`do $$ begin for n in %d..%d loop
			execute format('create table small%%s (n int primary key, v text)', n); end loop; end $$`,
			i+1, min(i+step, count)))
	}
	if count == 0 {
		return
	}
	u.query(u.leader, "checkpoint")
	u.writeAndAwait(u.leader, "after_tables", u.Nodes...)
	for _, n := range u.leader.Others() { // or their shutdown would have to flush all those files
		u.query(n, "checkpoint")
	}
}

// upgradeUnderClients checks that no transaction fails and no row is lost. It logs for how long
// writes were held, beside the time of pg_upgrade.
func (u *commandCluster) upgradeUnderClients() {
	u.query(u.leader, routetest.CreateTable)
	ctx, cancel := u.ctx()
	defer cancel()
	bouncer, err := routetest.StartPgBouncer(ctx, u.Cluster, "east", "", "hold_timeout: 110") // for a busy machine
	u.mustHave(err)
	routed := &routedCluster{cluster: u.cluster, pools: map[string]*pgxpool.Pool{
		"PgBouncer": u.poolOf(bouncer, "postgres"),
	}}
	for name, w := range routed.underWriters(func() { u.t.Log(u.ctl(u.upgradeArgs()...)) }) {
		commits, errs := w.Results()
		rows := u.query(u.leader, "select count(*) from routed where client = $1", w.ID)
		if len(errs) > 0 || rows != strconv.Itoa(len(commits)) {
			u.t.Errorf("through %s: %d commits, %s rows, errors: %v", name, len(commits), rows,
				errs[:min(len(errs), 3)])
		}
		var longest time.Duration
		for i := 1; i < len(commits); i++ {
			longest = max(longest, commits[i].Sub(commits[i-1]))
		}
		u.t.Logf("through %s: %d commits, %d errors, writes held for %v", name, len(commits), len(errs),
			longest.Round(10*time.Millisecond))
	}
	linked, _ := u.roles()
	size := u.query(u.leader, "select pg_size_pretty(pg_database_size('postgres'))")
	u.t.Logf("database: %s; pg_upgrade alone: %v; the standby has received %d bytes, and linked in %v", size,
		u.localUpgrade(u.leader).Took.Round(10*time.Millisecond), u.localUpgrade(linked).Bytes,
		u.localUpgrade(linked).Took.Round(10*time.Millisecond))
}

func (u *commandCluster) localUpgrade(n *testcluster.Node) upgrade.Local {
	_, reply, err := n.REST(u.t.Context(), http.MethodGet, "/upgrade", nil)
	u.must(err)
	var status upgrade.Status
	u.must(json.Unmarshal([]byte(reply), &status))
	return status.Local
}

// checkKeeper checks that the keeper is stopped, holds no slot, and raises no warning.
func (u *commandCluster) checkKeeper(keeper *testcluster.Node) {
	u.t.Helper()
	u.awaitCtlOutput(keeper.Name+" stays stopped on its data", "list")
	u.awaitQuery(u.leader, "0", "select count(*) from pg_replication_slots where slot_name = '"+keeper.Name+"'")
	eventually(u.t, "the keeper is stopped, and list shows no warning", func() (bool, string) {
		out := u.ctl("list")
		_, runs := keeper.Postmaster()
		return !runs && !regexp.MustCompile(`(?m)^ (Warning|Critical):`).MatchString(out), out
	})
}

// TestMajorUpgradeRollback goes back through the keeper, and upgrades again. Both versions share an
// archive whose command refuses to replace a file.
//
//evidence:upgrade may-skip
func TestMajorUpgradeRollback(t *testing.T) {
	t.Parallel()
	u := startCommandCluster(t, majorUpgrades(t)[0], testcluster.Options{
		Dynamic: strictMode(), Kind: testcluster.EmbedEtcdStore,
		Config: func(c *testcluster.Cluster, n *testcluster.Node) (map[string]any, error) {
			if _, err := c.MakeDir("archive"); err != nil {
				return nil, err
			}
			cfg, err := testcluster.BaseConfig(c, n)
			testcluster.Set(cfg, "postgresql.parameters.archive_mode", "on")
			testcluster.Set(cfg, "postgresql.parameters.archive_command", copyInto(c.Dir+"/archive"))
			testcluster.Set(cfg, "postgresql.recovery_conf.restore_command", "cp "+c.Dir+"/archive/%f %p")
			testcluster.Set(cfg, "postgresql.config_dir", n.Dir+"/etc")
			return cfg, err
		},
	})
	u.checkCtlFails("the same WAL archive", u.upgradeArgs("--check")...)
	u.must(os.Chmod(u.Dir+"/archive", 0o500))
	u.query(u.leader, "select pg_switch_wal()::text")
	u.awaitQuery(u.leader, "true", "select failed_count > 0 from pg_stat_archiver")
	u.checkCtlFails("WAL files wait for the archive", u.upgradeArgs("--check", "--same-archive")...)
	u.must(os.Chmod(u.Dir+"/archive", 0o700))
	u.archiveNow(u.leader)
	_, keeper := u.roles()
	outdated := u.outdatePassword(u.leader)
	u.ctl(u.upgradeArgs("--same-archive")...)
	u.query(u.leader, "insert into kept values (0)")
	u.archiveNow(u.leader)

	u.ctl("edit-config", "--force", "-p", "shared_preload_libraries=only_in_the_new_version")
	u.awaitCtlOutput("after a rollback, n1 would not start", "upgrade", "--rollback")
	u.ctl("edit-config", "--force", "-p", "shared_preload_libraries=plpgsql")
	u.awaitCtlOutput("Roll the upgrade back?", "upgrade", "--rollback")
	out := u.ctl("upgrade", "--rollback", "--force")
	checkContains(t, out, "everything that was written on PostgreSQL", "unlogged tables will be empty")
	upgraded := u.leader
	if u.leader = u.awaitHealthy(); u.leader != keeper {
		t.Errorf("%s leads, want %s", u.leader.Name, keeper.Name)
	}
	u.checkVersion(u.old, u.Nodes...)
	u.checkPasswordRenewed(u.leader, outdated)
	u.archiveNow(u.leader)
	if kept, _ := filepath.Glob(upgraded.DataDir + ".old-*/global/pg_control"); len(kept) != 1 {
		t.Errorf("%s has not kept the data of the new version: %v", upgraded.Name, kept)
	}
	u.finish()
	u.writeAndAwait(u.leader, "after_rollback", u.Nodes...)
}

// TestMajorUpgradeGoesBack makes the upgrade fail before and after its commit. The old version must
// come back by itself, as the same primary, and the command and explain must say why.
//
//evidence:upgrade may-skip
func TestMajorUpgradeGoesBack(t *testing.T) {
	t.Parallel()
	u := startCommandCluster(t, majorUpgrades(t)[0], testcluster.Options{Dynamic: strictMode()})
	checkOldVersion := func(why string) {
		t.Helper()
		if got := u.awaitHealthy(); got != u.leader {
			t.Fatalf("%s leads, want %s", got.Name, u.leader.Name)
		}
		u.checkVersion(u.old, u.Nodes...)
		u.checkUnlogged("100")
		u.awaitCtlOutput(why, "explain")
		u.checkNothingIsLeft()
	}
	u.checkCtlFails("longer than its timeout", u.upgradeArgs("--timeout", "500ms")...)
	checkOldVersion("longer than its timeout")

	linked, _ := u.roles()
	seen, command := len(u.leader.Log()), u.beginUpgrade("late")
	u.awaitLogAfter(u.leader, seen, "flushing the new catalog", command)
	u.must(linked.FreezeAgent()) // the leader waits for it
	u.awaitLogAfter(u.leader, seen, "major upgrade: waiting for "+linked.Name, command)
	autoConf := filepath.Base(u.leader.DataDir) + ".upgrading/data/postgresql.auto.conf"
	u.must(os.Remove(filepath.Join(u.leader.Dir, autoConf))) // it is a hard link to the old one
	_, err := u.leader.WriteFile(autoConf, "no_such = 1\n")
	u.must(err)
	u.must(linked.ThawAgent())
	u.awaitEnd(command)
	checkContains(t, command.Log(), "the cluster stays on the old version", "no_such")
	checkOldVersion("did not start on " + u.leader.Name)

	u.ctl(u.upgradeArgs("--no-rollback")...)
	u.checkVersion(u.new, u.Nodes...)
	u.checkUnlogged("100")
	u.checkCtlFails("has usable data", "upgrade", "--rollback", "--force")
	u.finish()
}

func (u *commandCluster) beginUpgrade(name string) *testcluster.Program {
	args := append([]string{u.Programs.Tanistctl(), "-c", u.leader.ConfigFile}, u.upgradeArgs()...)
	command, err := u.StartProgram("upgrade-"+name, args...)
	u.must(err)
	return command
}

// awaitLogAfter returns as soon as n logs text, beyond the first seen bytes of its log.
func (u *commandCluster) awaitLogAfter(n *testcluster.Node, seen int, text string, command *testcluster.Program) {
	u.t.Helper()
	u.mustDo(func(ctx context.Context) error {
		return testcluster.AwaitEvery(ctx, time.Millisecond, text, func(context.Context) error {
			if !strings.Contains(n.Log()[seen:], text) {
				return fmt.Errorf("the command says: %s", command.Log())
			}
			return nil
		})
	})
}

func (u *commandCluster) awaitEnd(command *testcluster.Program) {
	u.t.Helper()
	eventually(u.t, "the command ends", func() (bool, string) { return !command.Running(), command.Log() })
}

// TestMajorUpgradeRefusals gets all refusals of a strict cluster of two at once, and then upgrades
// it on each of the other DCS.
//
//evidence:upgrade may-skip
func TestMajorUpgradeRefusals(t *testing.T) {
	t.Parallel()
	for _, kind := range []testcluster.Kind{testcluster.ConsulStore, testcluster.ZooKeeperStore} {
		t.Run(string(kind), func(t *testing.T) {
			u := startCommandCluster(t, majorUpgrades(t)[0], testcluster.Options{
				Nodes: 2, Kind: kind, Dynamic: strictMode(),
			})
			u.query(u.leader, "create table unfit (p regproc)")
			u.ctl("pause", "--wait")
			out, code, err := u.Ctl(t.Context(), u.upgradeArgs("--check")...)
			if u.must(err); code != 1 {
				t.Errorf("exit %d", code)
			}
			checkContains(t, out, "maintenance mode", "commits need", "--no-rollback", "reg*")
			u.ctl("resume")
			u.query(u.leader, "drop table unfit")
			u.checkCtlFails("PostgreSQL 99", "upgrade", "--new-version", "99", "--no-rollback", "--check")

			u.ctl(u.upgradeArgs("--no-rollback")...)
			u.checkVersion(u.new, u.Nodes...)
			u.checkUnlogged("100")
			u.finish()
		})
	}
}

// TestMajorUpgradeOutdatesBinDir has members without data, whose bin_dir still names the old
// version. The first restores data of the new one. On the second, the old one is uninstalled.
func TestMajorUpgradeOutdatesBinDir(t *testing.T) {
	t.Parallel()
	versions := majorUpgrades(t)[0]
	c := newCluster(t, testcluster.Options{
		Nodes: 2, PGBin: versions.old.bin, Env: []string{"PATH=" + versions.new.bin + ":" + os.Getenv("PATH")},
		Config: func(c *testcluster.Cluster, n *testcluster.Node) (map[string]any, error) {
			cfg, err := testcluster.BaseConfig(c, n)
			testcluster.Set(cfg, "bootstrap.method", "restore")
			testcluster.Set(cfg, "bootstrap.restore", map[string]any{
				"command": versions.new.bin + "/initdb -N -U postgres -D " + n.DataDir, "no_params": true,
			})
			if n.Name == "n2" {
				testcluster.Set(cfg, "bootstrap.create_cluster", false)
				testcluster.Set(cfg, "postgresql.bin_dir", fmt.Sprintf("/uninstalled/%d/bin", versions.old.major))
			}
			return cfg, err
		},
	})
	c.must(c.StartAll())
	c.awaitHealthy()
	c.awaitQuery(c.Nodes[1], fmt.Sprint(versions.new.major),
		"select current_setting('server_version_num')::int / 10000")
}
