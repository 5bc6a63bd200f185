//go:build linux

package e2e

import (
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/postgres/pgtest"
)

// TestPgBackRest uses pgBackRest, with the methods that users configure for it, to create a standby
// from a backup and a second cluster at a point in time. Finally it restores the cluster when only
// the repository has the data.
func TestPgBackRest(t *testing.T) {
	t.Parallel()
	needTraits(t, machineWith(t, pgtest.BinDir(t)), []string{"pgbackrest"})
	c := newCluster(t, testcluster.Options{Nodes: 1, Dynamic: shortTimeouts()})
	b := newBackupRepo(c)
	old := c.Nodes[0]
	b.configure(old, nil)
	c.must(old.Start())
	leader := c.awaitHealthy()
	b.run(old, "stanza-create")
	c.query(leader, "create table kept as select 1 as n")
	b.run(old, "--type=full", "--start-fast", "backup")
	c.query(leader, "create table late as select 2 as n")
	point := c.query(leader, "select now()::text")
	c.query(leader, "drop table late")
	c.query(leader, "select pg_switch_wal()")

	ok := t.Run("a standby by the second method", func(t *testing.T) {
		sub := *c
		sub.t = t
		n, err := c.AddNode("n2")
		c.must(err)
		b.configure(n, map[string]any{"postgresql.create_replica_methods": []any{"broken", "pgbackrest", "basebackup"},
			"postgresql.broken": map[string]any{"command": "sh -c 'echo \"$@\" >&2; exit 3' sh", "colour": "red"},
			"postgresql.pgbackrest": map[string]any{
				"command": b.command(n, "--delta", "restore"), "keep_data": true, "no_params": true, "no_leader": true,
			},
		})
		c.must(n.Start())
		sub.awaitHealthy()
		sub.checkReplication(leader, "after_the_restore")
		output := n.Log()
		for _, want := range []string{
			"--colour=red --scope=demo --role=replica --datadir=" + n.DataDir,
			"--connstring=", "exit status 3", "method=broken", "method=pgbackrest",
		} {
			if !strings.Contains(output, want) {
				t.Errorf("the log does not say %q:\n%s", want, output)
			}
		}
	})
	if !ok {
		t.Fatal("the remaining phases depend on this one")
	}
	t.Run("a new cluster as of a point in time", func(t *testing.T) { b.checkRestoreTo(t, point) })
	t.Run("nobody has the data", func(t *testing.T) {
		sub := *c
		sub.t = t
		n := c.Nodes[1]
		sub.mustDo(leader.KillHost)
		sub.mustDo(n.KillHost)
		for _, lost := range c.Nodes {
			sub.must(os.RemoveAll(lost.DataDir))
		}
		sub.must(n.Start())
		now := sub.awaitNewLeader(nil)
		if got := sub.query(now, "select n, to_regclass('late') is null from kept"); got != "1|true" {
			t.Errorf("after the restore: %q", got)
		}
	})
}

// backupRepo is the pgBackRest repository of one cluster.
type backupRepo struct {
	*cluster
	program, repository string
}

func newBackupRepo(c *cluster) *backupRepo {
	c.t.Helper()
	program, err := exec.LookPath(cmp.Or(os.Getenv("PGBACKREST"), "pgbackrest"))
	c.must(err)
	repository, err := c.Nodes[0].MakeDir("repository", 0o755)
	c.must(err)
	return &backupRepo{cluster: c, program: program, repository: repository}
}

// command returns a pgBackRest command line for the server of n.
func (b *backupRepo) command(n *testcluster.Node, args ...string) string {
	config := filepath.Join(n.Dir, "pgbackrest.conf")
	return strings.Join(append([]string{b.program, "--config=" + config, "--stanza=demo"}, args...), " ")
}

// writeConf writes pgBackRest's own file for the server of n.
func (b *backupRepo) writeConf(n *testcluster.Node) {
	b.t.Helper()
	b.must(os.WriteFile(filepath.Join(n.Dir, "pgbackrest.conf"), fmt.Appendf(nil, `[global]
repo1-path=%[1]s
lock-path=%[2]s/lock
log-path=%[2]s
log-level-file=off
repo1-retention-full=2
repo1-bundle=y
process-max=2
compress-type=none
[demo]
pg1-path=%[3]s
pg1-port=%[4]d
pg1-socket-path=%[5]s
pg1-user=postgres
`, b.repository, n.Dir, n.DataDir, n.PGPort, n.SocketDir), 0o644))
}

// configure makes n archive to the repository, and read from it.
func (b *backupRepo) configure(n *testcluster.Node, more map[string]any) {
	b.t.Helper()
	b.writeConf(n)
	cfg, err := testcluster.BaseConfig(b.Cluster, n)
	b.must(err)
	for path, value := range map[string]any{
		"postgresql.parameters.archive_mode":    "on",
		"postgresql.parameters.archive_command": b.command(n, "archive-push", `"%p"`),
		"postgresql.recovery_conf": map[string]any{
			"restore_command": b.command(n, "archive-get", "%f", `"%p"`),
		},
		"postgresql.pg_hba": []any{
			"local all all trust", "host all all 127.0.0.0/8 trust", "host replication all 127.0.0.0/8 trust",
		},
	} {
		testcluster.Set(cfg, path, value)
	}
	for path, value := range more {
		testcluster.Set(cfg, path, value)
	}
	b.must(n.WriteConfig(cfg))
}

// run runs pgBackRest for the server of n.
func (b *backupRepo) run(n *testcluster.Node, args ...string) {
	b.t.Helper()
	ctx, cancel := b.ctx()
	defer cancel()
	out, code, err := b.Run(ctx, strings.Fields(b.command(n, args...))...)
	if err != nil || code != 0 {
		b.t.Fatalf("pgbackrest %v: exit %d, %v\n%s", args, code, err, out)
	}
}

// checkRestoreTo bootstraps another cluster from the backup, at a point in time.
func (b *backupRepo) checkRestoreTo(t *testing.T, point string) {
	c := newCluster(t, testcluster.Options{Nodes: 1, Scope: "restored", Dynamic: shortTimeouts()})
	n, other := c.Nodes[0], *b
	other.cluster = c
	other.configure(n, map[string]any{
		// Otherwise the backups of the first cluster would follow this cluster's timeline.
		"postgresql.parameters.archive_command": "true",
		"bootstrap.method":                      "restore",
		"bootstrap.restore": map[string]any{
			"command":   other.command(n, "restore"),
			"no_params": true,
			"recovery_conf": map[string]any{
				"recovery_target_time": point,
				"restore_command":      other.command(n, "archive-get", "%f", `"%p"`),
			},
		},
	})
	c.must(n.Start())
	leader := c.awaitHealthy()
	if got := c.query(leader, "select kept.n, late.n from kept, late"); got != "1|2" {
		t.Errorf("rows as of that time: %q", got)
	}
	c.query(leader, "create table goes_on as select 3 as n")
}
