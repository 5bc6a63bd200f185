//go:build linux

package e2e

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
)

// run runs a program as the cluster's user, which must succeed.
func (c *cluster) run(args ...string) {
	c.t.Helper()
	ctx, cancel := c.ctx()
	defer cancel()
	if out, code, err := c.Run(ctx, args...); err != nil || code != 0 {
		c.t.Fatalf("%v: exit %d, %v\n%s", args, code, err, out)
	}
}

// baseBackup copies the server of n into a folder.
func (c *cluster) baseBackup(n *testcluster.Node) string {
	c.t.Helper()
	dir := filepath.Join(c.Dir, "backup")
	c.run(c.PGBin+"/pg_basebackup", "-D", dir, "-h", n.Host, "-p", fmt.Sprint(n.PGPort), "-U", "postgres", "--checkpoint=fast", "--no-sync")
	return dir
}

// restoreCommand reads the archive of a cluster that is configured by archiving.
func (c *cluster) restoreCommand() string { return "cp " + c.Dir + "/archive/%f %p" }

// archiveNow waits until all that n has written is in the archive.
func (c *cluster) archiveNow(n *testcluster.Node) {
	c.t.Helper()
	file := c.query(n, "select pg_walfile_name(pg_switch_wal() - 1)")
	c.yields(n, "true", "select last_archived_wal >= '"+file+"' from pg_stat_archiver")
}

// TestRestore founds clusters from the backup of a standby. After that backup max_connections was
// raised.
func TestRestore(t *testing.T) {
	longForm(t)
	source := startCluster(t, testcluster.Options{Nodes: 2, Config: archiving})
	leader := source.healthy()
	source.replicated(leader, "in_the_backup")
	backup := source.baseBackup(source.standby(leader))
	source.step(source.standby(leader).Stop)
	source.patch(leader, parameters(map[string]any{"max_connections": 150}))
	source.becomes(leader, "waits for a restart", pending)
	source.ctl("restart", source.Scope, leader.Name, "--force")
	source.arrives(source.healthy(), "wanted")
	source.query(leader, "select pg_create_restore_point('good')")
	source.arrives(leader, "unwanted")
	source.archiveNow(leader)
	source.step(leader.Stop)

	upTo := func(point string) map[string]any {
		return map[string]any{"recovery_conf": map[string]any{"restore_command": source.restoreCommand(), "recovery_target_name": point,
			"recovery_target_action": "pause"}}
	}
	t.Run("to a named point, with a standby", func(t *testing.T) {
		c := restoring(t, 2, backup, upTo("good"))
		c.hasTables("in_the_backup wanted")
		leader, _ := c.swap()
		c.replicated(leader, "goes_on")
	})
	t.Run("without an archive", func(t *testing.T) { restoring(t, 1, backup, map[string]any{}).hasTables("in_the_backup") })
	t.Run("with the settings that the command leaves", func(t *testing.T) {
		settings := "restore_command = '" + source.restoreCommand() + "'\n"
		source.must(os.WriteFile(filepath.Join(backup, "postgresql.auto.conf"), []byte(settings), 0o600))
		restoring(t, 1, backup, map[string]any{"keep_existing_recovery_conf": true}).hasTables("in_the_backup unwanted wanted")
	})
	t.Run("to a point that is never reached", func(t *testing.T) {
		restoring(t, 1, backup, upTo("mistyped")).bootstrapFails("recovery ended before configured recovery target was reached")
	})
}

// restoring starts the agents of a cluster whose bootstrap method copies a backup.
func restoring(t *testing.T, nodes int, backup string, method map[string]any) *cluster {
	t.Helper()
	c := newCluster(t, testcluster.Options{Nodes: nodes, Dynamic: quick(),
		Config: func(c *testcluster.Cluster, n *testcluster.Node) (map[string]any, error) {
			cfg, err := testcluster.BaseConfig(c, n)
			method["command"], method["no_params"] = "cp -a "+backup+"/. "+n.DataDir, true
			testcluster.Set(cfg, "bootstrap.method", "copy")
			testcluster.Set(cfg, "bootstrap.copy", method)
			return cfg, err
		}})
	c.must(c.StartAll())
	return c
}

const tableNames = "select string_agg(tablename, ' ' order by tablename) from pg_tables where schemaname = 'public'"

// hasTables waits until the cluster is healthy, and each member has exactly these tables.
func (c *cluster) hasTables(names string) {
	c.t.Helper()
	c.healthy()
	for _, n := range c.Nodes {
		c.yields(n, names, tableNames)
	}
}

// bootstrapFails waits until the first agent has ended, and looks for the reason in what it has
// moved aside.
func (c *cluster) bootstrapFails(reason string) {
	c.t.Helper()
	c.step(func(ctx context.Context) error {
		_, err := c.Nodes[0].Exit(ctx)
		return err
	})
	if text, err := os.ReadFile(c.Nodes[0].DataDir + ".failed/bootstrap-failed.txt"); !strings.Contains(string(text), reason) {
		c.t.Errorf("the reason is %q, %v; want %q", text, err, reason)
	}
}
