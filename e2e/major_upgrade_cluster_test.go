//go:build linux

package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/postgres/pgtest"
)

// The headings of docs/reference/major-upgrade-by-hand.md whose commands the tests run.
const (
	stepCheck       = "1. Check, on the leader"
	stepStopLeader  = "2. Stop the leader"
	stepStopStandby = "3. Stop each standby"
	stepUpgrade     = "4. Upgrade, on the leader"
	stepAdopt       = "6. Adopt the upgrade, on the leader"
	stepFinish      = "7. Finish, on the leader"
)

// installed is one version of PostgreSQL.
type installed struct {
	bin   string
	major int
}

// under is a folder of this version on a node.
func (v installed) under(n *testcluster.Node, name string) string {
	return filepath.Join(n.Dir, fmt.Sprint(name, v.major))
}

type versionPair struct{ old, new installed }

func (p versionPair) String() string { return fmt.Sprintf("%d-to-%d", p.old.major, p.new.major) }

// majorUpgrades pairs each folder of UPGRADE_BINS with the next.
func majorUpgrades(t *testing.T) (pairs []versionPair) {
	bins := filepath.SplitList(os.Getenv("UPGRADE_BINS"))
	if len(bins) == 0 {
		t.Skip("needs several versions of PostgreSQL: runs in make test-major-upgrade")
	}
	if len(bins) == 1 {
		t.Fatal("UPGRADE_BINS names one version only")
	}
	for i, bin := range bins[1:] {
		old := installed{bins[i], pgtest.Major(t, bins[i])}
		pairs = append(pairs, versionPair{old, installed{bin, pgtest.Major(t, bin)}})
	}
	return pairs
}

// upgradeCluster is a cluster that is upgraded by the manual.
type upgradeCluster struct {
	*cluster
	versionPair
	rich     bool // with synchronous and failsafe mode, config_dir, slots and an archive
	leader   *testcluster.Node
	standbys []*testcluster.Node
}

// startUpgradeCluster starts the old version, with rows, settings, and a second timeline.
func startUpgradeCluster(t *testing.T, versions versionPair, kind testcluster.Kind, rich bool) *upgradeCluster {
	dynamic := map[string]any{"loop_wait": 2}
	if rich {
		dynamic["synchronous_mode"], dynamic["synchronous_mode_strict"], dynamic["failsafe_mode"] = true, true, true
		dynamic["postgresql"] = map[string]any{
			"use_pg_rewind": true, "parameters": map[string]any{"wal_level": "logical", "archive_mode": "on"},
		}
	}
	c := newCluster(t, testcluster.Options{PGBin: versions.old.bin, Kind: kind, Dynamic: dynamic})
	u := &upgradeCluster{cluster: c, versionPair: versions, rich: rich}
	u.configure(u.old, u.Nodes...)
	u.must(u.StartAll())
	first := u.awaitHealthy()
	eventually(t, "a switchover", func() (bool, string) { // it is refused until a standby is synchronous
		out, code, err := u.Ctl(t.Context(), "switchover", "--force", "--leader", first.Name)
		return code == 0 && err == nil, out
	})
	u.leader = u.awaitHealthy()
	u.standbys = slices.DeleteFunc(slices.Clone(u.Nodes), func(n *testcluster.Node) bool { return n == u.leader })
	u.ctl("edit-config", "--force", "-p", "work_mem=7MB")
	u.query(u.leader, "alter system set lock_timeout = '77s'")
	u.query(u.leader, "create table kept as select generate_series(1, 1000) n")
	u.query(u.leader, "create unlogged table unlogged_rows as select generate_series(1, 100) n")
	if rich {
		u.ctl("edit-config", "--force", "-s", "slots.backup={type: physical}",
			"-s", "slots.changes={type: logical, database: postgres, plugin: pgoutput}")
		u.awaitQuery(u.leader, "1", "select count(confirmed_flush_lsn) from pg_replication_slots")
		if versions.old.major < 17 { // each standby restarts to copy the slot
			for _, n := range u.standbys {
				u.awaitQuery(n, "1", countSlot("changes"))
			}
		}
	}
	u.awaitHealthy()
	return u
}

func (u *upgradeCluster) archive(v installed) string {
	dir, err := u.MakeDir(fmt.Sprint("archive", v.major))
	u.must(err)
	return dir
}

// configure is step 5 of the page, or undoes it.
func (u *upgradeCluster) configure(v installed, nodes ...*testcluster.Node) {
	for _, n := range nodes {
		n.DataDir = v.under(n, "data")
		cfg, err := testcluster.BaseConfig(u.Cluster, n)
		u.must(err)
		testcluster.Set(cfg, "postgresql.bin_dir", v.bin)
		if u.rich {
			file := u.archive(v) + "/%f"
			testcluster.Set(cfg, "postgresql.config_dir", v.under(n, "etc"))
			testcluster.Set(cfg, "postgresql.parameters.archive_command", "test -e "+file+" || cp %p "+file)
			testcluster.Set(cfg, "postgresql.recovery_conf.restore_command", "cp "+file+" %p")
		}
		u.must(n.WriteConfig(cfg))
	}
}

// shell runs commands on a node, with the variables of the page. Each question is answered yes.
func (u *upgradeCluster) shell(n *testcluster.Node, script string) string {
	u.t.Helper()
	conf := u.old.under(n, "data")
	if u.rich {
		conf = u.old.under(n, "etc")
	}
	tool := fmt.Sprintf("tanistctl() { echo y | %s -c %s \"$@\"; }\n", u.Programs.Tanistctl(), n.ConfigFile)
	ctx, cancel := u.ctx()
	defer cancel()
	out, code, err := n.Run(ctx, "env",
		"OLD_BIN="+u.old.bin, "OLD_DATA="+u.old.under(n, "data"), "OLD_CONF="+conf,
		"NEW_BIN="+u.new.bin, "NEW_DATA="+u.new.under(n, "data"),
		"PORT="+strconv.Itoa(n.PGPort), "SOCKETS="+n.SocketDir,
		"sh", "-euc", tool+script)
	if err != nil || code != 0 {
		u.t.Fatalf("on %s: exit %d, %v\n%s\n%s", n.Name, code, err, script, out)
	}
	return out
}

// play runs the commands below a heading of the page.
func (u *upgradeCluster) play(n *testcluster.Node, heading string) string {
	u.t.Helper()
	page, err := os.ReadFile("../docs/reference/major-upgrade-by-hand.md")
	u.must(err)
	return u.shell(n, commandsBelow(u.t, string(page), heading))
}

// commandsBelow returns the commands in a section of a page.
func commandsBelow(t testing.TB, page, heading string) string {
	t.Helper()
	_, section, _ := strings.Cut(page, "\n### "+heading+"\n")
	section, _, _ = strings.Cut(section, "\n#")
	var script strings.Builder
	for line := range strings.Lines(section) {
		if strings.HasPrefix(line, "    ") {
			script.WriteString(line)
		}
	}
	if script.Len() == 0 {
		t.Fatalf("the page has no commands below %q", heading)
	}
	return script.String()
}

// stopAndUpgrade is steps 1 to 5.
func (u *upgradeCluster) stopAndUpgrade() {
	u.t.Helper()
	u.play(u.leader, stepCheck)
	u.play(u.leader, stepStopLeader)
	for _, n := range u.standbys {
		u.play(n, stepStopStandby)
	}
	u.play(u.leader, stepUpgrade)
	u.configure(u.new, u.Nodes...)
}

func (u *upgradeCluster) removeNewVersion() {
	u.shell(u.leader, "rm -r $NEW_DATA")
}

// restartAgents restarts one agent after the other.
func (u *upgradeCluster) restartAgents(nodes ...*testcluster.Node) {
	u.t.Helper()
	for _, n := range nodes {
		u.mustDo(n.Stop)
		u.must(n.Start())
		u.mustDo(n.WaitResponse)
		eventually(u.t, n.Name+" is back in the store", func() (bool, string) {
			kv, err := u.Store.Get(u.t.Context(), u.Key("members/"+n.Name))
			return kv != nil, fmt.Sprint(err)
		})
	}
}

func (u *upgradeCluster) awaitLeader(want *testcluster.Node) {
	u.t.Helper()
	if got := u.awaitAnyLeader(); got != want {
		u.t.Fatalf("%s leads, want %s", got.Name, want.Name)
	}
}

func (u *upgradeCluster) expect(n *testcluster.Node, want, sql string) {
	u.t.Helper()
	if got := u.query(n, sql); got != want {
		u.t.Errorf("%s: %s: %q, want %q", n.Name, sql, got, want)
	}
}

// checkData checks that all members run version v, stream, and have the rows and the settings.
func (u *upgradeCluster) checkData(v installed, unloggedRows string) {
	u.t.Helper()
	if got := u.awaitHealthy(); got != u.leader {
		u.t.Fatalf("%s leads, want %s", got.Name, u.leader.Name)
	}
	u.awaitQuery(u.leader, "2", "select count(*) from pg_stat_replication where state = 'streaming'")
	u.expect(u.leader, unloggedRows, "select count(*) from unlogged_rows")
	for _, n := range u.Nodes {
		u.expect(n, fmt.Sprint(v.major, "|1000|7MB"), "select current_setting('server_version_num')::int / 10000, "+
			"count(*), current_setting('work_mem') from kept")
	}
}

// checkUpgraded is step 7, and checks the result of all steps.
func (u *upgradeCluster) checkUpgraded() {
	u.t.Helper()
	u.checkData(u.new, "100")
	u.play(u.leader, stepFinish)
	u.expect(u.leader, "77s|1", "select current_setting('lock_timeout'), timeline_id from pg_control_checkpoint()")
	u.awaitCtlOutput("upgraded to another major version", "events")
	for _, n := range u.standbys {
		u.shell(n, "$OLD_BIN/pg_controldata $OLD_DATA") // it is still there
	}
}

func (u *upgradeCluster) adoptUpgrade(n *testcluster.Node, options ...string) (output string, code int) {
	u.t.Helper()
	ctx, cancel := u.ctx()
	defer cancel()
	command := []string{u.Programs.Tanistctl(), "-c", n.ConfigFile, "adopt-upgrade", "--force"}
	output, code, err := n.Run(ctx, append(command, options...)...)
	u.must(err)
	return output, code
}

func (u *upgradeCluster) succeeds(n *testcluster.Node, text string, options ...string) {
	u.t.Helper()
	if out, code := u.adoptUpgrade(n, options...); code != 0 || !strings.Contains(out, text) {
		u.t.Fatalf("adopt-upgrade %v on %s: exit %d\n%s\nwant 0 and %s", options, n.Name, code, out, text)
	}
}

func (u *upgradeCluster) refuses(n *testcluster.Node, text string, options ...string) {
	u.t.Helper()
	if out, code := u.adoptUpgrade(n, options...); code != 1 || !strings.Contains(out, text) {
		u.t.Fatalf("adopt-upgrade %v on %s: exit %d\n%s\nwant 1 and %s", options, n.Name, code, out, text)
	}
}
