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
	"github.com/tanist-ha/tanist/internal/testing/tier"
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
	c.run(c.PGBin+"/pg_basebackup", "-D", dir,
		"-h", n.Host, "-p", fmt.Sprint(n.PGPort), "-U", "postgres", "--checkpoint=fast", "--no-sync")
	return dir
}

// restoreCommand reads the archive of a cluster that is configured by withArchive.
func (c *cluster) restoreCommand() string { return "cp " + c.Dir + "/archive/%f %p" }

// archiveNow waits until all that n has written is in the archive.
func (c *cluster) archiveNow(n *testcluster.Node) {
	c.t.Helper()
	file := c.query(n, "select pg_walfile_name(pg_switch_wal() - 1)")
	c.awaitArchived(n, file)
}

// awaitArchived waits until the archiver has finished a closed segment. last_archived_wal cannot
// tell: the history files of skipped timelines may be archived after that segment.
func (c *cluster) awaitArchived(n *testcluster.Node, file string) {
	c.t.Helper()
	c.awaitQuery(n, "0", "select count(*) from pg_ls_archive_statusdir() where name = '"+file+".ready'")
}

// TestRestore bootstraps clusters from the backup of a standby. After that backup max_connections
// was raised.
func TestRestore(t *testing.T) {
	tier.NeedAll(t)
	t.Parallel()
	source := startCluster(t, testcluster.Options{Nodes: 2, Config: withArchive})
	leader := source.awaitHealthy()
	source.checkReplication(leader, "in_the_backup")
	backup := source.baseBackup(source.standby(leader))
	source.mustDo(source.standby(leader).Stop)
	source.patchConfig(leader, parameters(map[string]any{"max_connections": 150}))
	source.awaitStatus(leader, "waits for a restart", hasPendingRestart)
	source.ctl("restart", source.Scope, leader.Name, "--force")
	source.writeAndAwait(source.awaitHealthy(), "wanted")
	source.query(leader, "select pg_create_restore_point('good')")
	source.writeAndAwait(leader, "unwanted")
	source.archiveNow(leader)
	source.mustDo(leader.Stop)

	upTo := func(point string) map[string]any {
		return map[string]any{"recovery_conf": map[string]any{
			"restore_command":        source.restoreCommand(),
			"recovery_target_name":   point,
			"recovery_target_action": "pause",
		}}
	}
	t.Run("to a named point, with a standby", func(t *testing.T) {
		c := startFromBackup(t, 2, backup, upTo("good"))
		c.awaitTables("in_the_backup wanted")
		leader, _ := c.swapRoles()
		c.checkReplication(leader, "goes_on")
	})
	t.Run("without an archive", func(t *testing.T) {
		startFromBackup(t, 1, backup, map[string]any{}).awaitTables("in_the_backup")
	})
	t.Run("with the settings that the command leaves", func(t *testing.T) {
		settings := "restore_command = '" + source.restoreCommand() + "'\n"
		source.must(os.WriteFile(filepath.Join(backup, "postgresql.auto.conf"), []byte(settings), 0o600))
		c := startFromBackup(t, 1, backup, map[string]any{"keep_existing_recovery_conf": true})
		c.awaitTables("in_the_backup unwanted wanted")
	})
	t.Run("to a point that is never reached", func(t *testing.T) {
		c := startFromBackup(t, 1, backup, upTo("mistyped"))
		c.checkBootstrapFails("recovery ended before configured recovery target was reached")
	})
}

// startFromBackup starts the agents of a cluster whose bootstrap method copies a backup.
func startFromBackup(t *testing.T, nodes int, backup string, method map[string]any) *cluster {
	t.Helper()
	c := newCluster(t, testcluster.Options{Nodes: nodes, Dynamic: shortTimeouts(),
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

const tableNamesQuery = "select string_agg(tablename, ' ' order by tablename) " +
	"from pg_tables where schemaname = 'public'"

// awaitTables waits until the cluster is healthy, and each member has exactly these tables.
func (c *cluster) awaitTables(names string) {
	c.t.Helper()
	c.awaitHealthy()
	for _, n := range c.Nodes {
		c.awaitQuery(n, names, tableNamesQuery)
	}
}

// checkBootstrapFails waits until the first agent has ended, and looks for the reason in what it
// has moved aside.
func (c *cluster) checkBootstrapFails(reason string) {
	c.t.Helper()
	c.mustDo(func(ctx context.Context) error {
		_, err := c.Nodes[0].Exit(ctx)
		return err
	})
	text, err := os.ReadFile(c.Nodes[0].DataDir + ".failed/bootstrap-failed.txt")
	if !strings.Contains(string(text), reason) {
		c.t.Errorf("the reason is %q, %v; want %q", text, err, reason)
	}
}
