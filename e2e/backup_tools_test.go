//go:build linux

package e2e

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/tier"
	"github.com/tanist-ha/tanist/postgres/pgtest"
)

// losses is a cluster of two that is backed up, and then loses its leader's host and its store.
type losses struct {
	*cluster
	leader *testcluster.Node
	tables []string
}

func newLosses(t *testing.T, dynamic map[string]any) *losses {
	return &losses{cluster: newCluster(t, testcluster.Options{Nodes: 2, Dynamic: dynamic})}
}

// whileUp makes an archive_command fail once loseHost has begun, but only on that host.
func whileUp(n *testcluster.Node, command string) string {
	return "test ! -e " + n.Dir + "/behind && " + command
}

// write makes a table in a segment of its own, and returns the name of that.
func (l *losses) write(table string) string {
	l.tables = append(l.tables, table)
	l.writeAndAwait(l.leader, table)
	return l.query(l.leader, "select pg_walfile_name(pg_switch_wal() - 1)")
}

// loseHost loses the leader while its archiver is behind. It returns the last segment before that.
func (l *losses) loseHost() string {
	l.must(os.WriteFile(l.leader.Dir+"/behind", nil, 0o644))
	segment := l.write("a_unarchived")
	l.tables = append(l.tables, "b_replicated")
	l.writeAndAwait(l.leader, "b_replicated", l.standby(l.leader))
	l.mustDo(l.leader.Wipe)
	l.leader = l.awaitNewLeader(l.leader)
	return segment
}

// loseStore wipes the store while the agent is down, so that the next promotion skips timelines.
func (l *losses) loseStore() {
	l.mustDo(l.leader.Stop)
	l.mustDo(func(ctx context.Context) error { return l.Store.Kill(ctx) })
	l.must(l.Store.Wipe())
	l.mustDo(l.Store.Start)
	l.must(l.leader.Start())
	l.awaitNewLeader(nil)
	l.awaitQuery(l.leader, "true", "select pg_walfile_name(pg_current_wal_lsn()) > '00000004'")
}

// awaitArchiver waits until the leader has nothing left to archive.
func (l *losses) awaitArchiver() {
	eventually(l.t, "all is archived", func() (bool, string) {
		left, _ := filepath.Glob(l.leader.DataDir + "/pg_wal/archive_status/*.ready")
		more, _ := filepath.Glob(l.leader.DataDir + ".[pu][rn][oa]*") // .promoted and .unarchived
		return len(left)+len(more) == 0, fmt.Sprint(left, more)
	})
}

// restore starts the agent of a new cluster with a bootstrap method.
func (l *losses) restore(method func(n *testcluster.Node) (command string, recovery map[string]any)) *cluster {
	c := newCluster(l.t.(*testing.T), testcluster.Options{Nodes: 1, Scope: "restored", Dynamic: shortTimeouts(),
		Config: func(c *testcluster.Cluster, n *testcluster.Node) (map[string]any, error) {
			cfg, err := testcluster.BaseConfig(c, n)
			command, recovery := method(n)
			testcluster.Set(cfg, "postgresql.parameters.archive_mode", "off")
			testcluster.Set(cfg, "bootstrap.method", "restore")
			testcluster.Set(cfg, "bootstrap.restore",
				map[string]any{"command": command, "no_params": true, "recovery_conf": recovery})
			return cfg, err
		}})
	c.must(c.StartAll())
	return c
}

func (l *losses) checkRestored(c *cluster) {
	if got, want := c.query(c.awaitHealthy(), tableNamesQuery), strings.Join(l.tables, " "); got != want {
		l.t.Errorf("the restore has the tables %q, want %q", got, want)
	}
}

// TestPgBackRestAfterLosses restores a backup from before a lost host and a wiped store, into
// another data directory, as the manual does.
//
//evidence:c16 may-skip
func TestPgBackRestAfterLosses(t *testing.T) {
	tier.NeedAll(t)
	t.Parallel()
	needTraits(t, machineWith(t, pgtest.BinDir(t)), []string{"pgbackrest"})
	l := newLosses(t, shortTimeouts())
	b := newBackupRepo(l.cluster)
	for _, n := range l.Nodes {
		push := whileUp(n, b.command(n, "archive-push", `"%p"`))
		b.configure(n, map[string]any{"postgresql.parameters.archive_command": push})
	}
	l.must(l.StartAll())
	l.leader = l.awaitHealthy()
	b.run(l.leader, "stanza-create")
	b.run(l.leader, "--type=full", "--start-fast", "backup")
	l.loseHost()
	l.write("c_after_the_failover")
	l.awaitArchiver()
	l.loseStore()
	l.write("d_after_the_wipe")
	l.awaitArchiver()
	l.mustDo(l.leader.Stop)

	restore := func(withPath bool) *cluster {
		return l.restore(func(n *testcluster.Node) (string, map[string]any) {
			path, get := "--pg1-path="+n.DataDir, b.command(l.leader, "archive-get", "%f", `"%p"`)
			if withPath {
				get += " " + path
			}
			return b.command(l.leader, path, "restore"), map[string]any{"restore_command": get}
		})
	}
	restore(false).checkBootstrapFails("add --pg1-path=")
	l.checkRestored(restore(true))
}

// barman is a Barman server for a cluster, on the same machine.
type barman struct {
	*losses
	home, program string
}

// newBarman starts a cluster that archives to Barman, by streaming or else by archive_command.
func newBarman(t *testing.T, streams bool) *barman {
	program, err := exec.LookPath("barman")
	if err != nil {
		pgtest.Missing(t, err.Error())
	}
	dynamic := shortTimeouts()
	if streams { // Barman does not stream without a slot
		dynamic["slots"] = map[string]any{"barman": map[string]any{"type": "physical"}}
	}
	b := &barman{losses: newLosses(t, dynamic)}
	b.home, err = b.MakeDir("barman")
	b.must(err)
	user, _, err := b.Run(t.Context(), "id", "-un")
	b.must(err)
	servers := fmt.Sprintf("host=%s,%s port=%d,%d user=postgres",
		b.Nodes[0].Host, b.Nodes[1].Host, b.Nodes[0].PGPort, b.Nodes[1].PGPort)
	file, err := b.WriteFile("barman.conf", fmt.Sprintf(`[barman]
barman_home = %[1]s
barman_user = %[2]s
log_file = %[1]s/barman.log
path_prefix = %[3]s
[demo]
conninfo = %[4]s dbname=postgres target_session_attrs=primary
streaming_conninfo = %[4]s target_session_attrs=primary
backup_method = postgres
immediate_checkpoint = true
archiver = %[5]t
streaming_archiver = %[6]t
slot_name = barman
`, b.home, strings.TrimSpace(user), b.PGBin, servers, !streams, streams))
	b.must(err)
	b.program = program + " -c " + file
	b.run("mkdir", "-p", b.home+"/demo/incoming")
	for _, n := range b.Nodes {
		b.configure(n, streams)
	}
	b.must(b.StartAll())
	b.leader = b.awaitHealthy()
	return b
}

func (b *barman) configure(n *testcluster.Node, streams bool) {
	cfg, err := testcluster.BaseConfig(b.Cluster, n)
	b.must(err)
	testcluster.Set(cfg, "postgresql.pg_hba", []any{
		"local all all trust", "host all all 127.0.0.0/8 trust", "host replication all 127.0.0.0/8 trust",
	})
	if !streams {
		push := fmt.Sprintf("cp %%p %[1]s.tmp && mv %[1]s.tmp %[1]s", b.home+"/demo/incoming/%f")
		testcluster.Set(cfg, "postgresql.parameters.archive_mode", "on")
		testcluster.Set(cfg, "postgresql.parameters.archive_command", whileUp(n, push))
		testcluster.Set(cfg, "postgresql.recovery_conf", b.recovery())
	}
	b.must(n.WriteConfig(cfg))
}

func (b *barman) recovery() map[string]any {
	return map[string]any{"restore_command": b.program + " get-wal demo %f > %p"}
}

func (b *barman) do(command string) { b.run(strings.Fields(b.program + " " + command)...) }

// awaitSegment does the work of Barman's cron job until its archive has a segment.
func (b *barman) awaitSegment(name string) {
	eventually(b.t, "Barman has "+name, func() (bool, string) {
		b.do("archive-wal demo")
		_, err := os.Stat(filepath.Join(b.home, "demo", "wals", name[:16], name))
		return err == nil, fmt.Sprint(err)
	})
}

func (b *barman) backUp() {
	b.awaitSegment(b.write("a_in_the_backup"))
	b.do("backup demo")
	b.awaitSegment(b.write("a_later"))
}

func (b *barman) checkRestore(recovery map[string]any) {
	b.do("show-backup demo latest") // it reads the history files
	b.mustDo(b.leader.Stop)
	b.checkRestored(b.restore(func(n *testcluster.Node) (string, map[string]any) {
		return b.program + " recover --get-wal demo latest " + n.DataDir, recovery
	}))
}

// TestBarman restores a backup from before a lost host and a wiped store.
//
//evidence:c16 may-skip
func TestBarman(t *testing.T) {
	tier.NeedAll(t)
	t.Parallel()
	t.Run("archive_command", func(t *testing.T) {
		b := newBarman(t, false)
		b.backUp()
		b.awaitSegment(b.loseHost())
		b.write("c_after_the_failover")
		b.awaitArchiver()
		b.loseStore()
		last := b.write("d_after_the_wipe")
		b.awaitArchiver()
		b.awaitSegment(last)
		b.checkRestore(b.recovery())
	})
	t.Run("streaming", func(t *testing.T) {
		b := newBarman(t, true)
		_, _, err := b.Spawn("receive-wal", "sh", "-c", "while :; do "+b.program+" receive-wal demo; sleep 1; done")
		b.must(err)
		b.awaitQuery(b.leader, "streaming",
			"select max(state) from pg_stat_replication where application_name = 'barman_receive_wal'")
		b.backUp()
		b.loseHost()
		b.awaitSegment(b.write("c_after_the_failover"))
		b.loseStore()
		b.awaitSegment(b.write("d_after_the_wipe"))
		timeline := b.query(b.leader, "select ('x' || left(pg_walfile_name(pg_current_wal_lsn()), 8))::bit(32)::int")
		eventually(t, "list names the timeline", func() (bool, string) {
			out := strings.Join(strings.Fields(b.ctl("list")), " ")
			return strings.Contains(out, "recovery_target_timeline = "+timeline), out
		})
		recovery := b.recovery()
		recovery["recovery_target_timeline"] = timeline
		b.checkRestore(recovery)
	})
}
