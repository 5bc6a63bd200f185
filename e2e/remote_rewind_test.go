//go:build linux

package e2e

import (
	"fmt"
	"testing"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/tier"
)

// TestRemoteArchiveRewind rewinds a member of a standby cluster that knows no primary: the only
// source is the standby leader.
func TestRemoteArchiveRewind(t *testing.T) {
	tier.NeedAll(t)
	t.Parallel()
	main := startCluster(t, testcluster.Options{Nodes: 1, Config: withArchive})
	source := main.awaitHealthy()
	remote := map[string]any{"restore_command": main.restoreCommand(), "create_replica_methods": []any{"backup"}}
	c := newStandbyCluster(t, 2, remote, main.baseBackup(source))
	c.must(c.StartAll())
	n := c.standby(c.awaitStandbyLeader(nil))
	// The restore_command of standby_cluster overrides this one.
	c.patchConfig(c.standby(n), parameters(map[string]any{"restore_command": "false", "work_mem": "5MB"}))
	c.awaitQuery(c.standby(n), "5MB", "show work_mem")
	main.writeAndAwait(source, "before")
	main.archiveNow(source)
	c.awaitTable(n, "before")

	c.mustDo(n.Stop)
	c.must(n.StartServer())
	c.awaitQuery(n, "true", "select pg_promote()")
	c.writeAndAwait(n, "stray")
	c.mustDo(n.KillHost)
	main.writeAndAwait(source, "later")
	main.archiveNow(source)
	c.must(n.Start())
	c.awaitQuery(n, "before later", tableNamesQuery)
}

// TestRemoteFailback promotes a copy while the first cluster keeps writing, and then makes the
// first one the copy. The WAL that its rewind needs is in its own archive only, not in the one that
// standby_cluster names.
func TestRemoteFailback(t *testing.T) {
	tier.NeedAll(t)
	t.Parallel()
	main := startCluster(t, testcluster.Options{Nodes: 1, Config: withArchive})
	old := main.awaitHealthy()
	main.patchConfig(old, parameters(map[string]any{"wal_keep_size": "16MB"}))
	c := newStandbyCluster(t, 1, map[string]any{"host": old.Host, "port": old.PGPort}, "")
	c.must(c.StartAll())
	c.writeAndAwait(old, "before", c.awaitStandbyLeader(nil))
	c.ctl("promote-cluster", "--force")
	now := c.awaitHealthy()
	c.writeAndAwait(now, "later")
	main.writeAndAwait(old, "stray")
	for range 3 {
		main.archiveNow(old)
		main.query(old, "checkpoint")
	}
	main.ctl("demote-cluster", "--force",
		"--host", now.Host, "--port", fmt.Sprint(now.PGPort), "--restore-command", c.restoreCommand())
	main.awaitQuery(old, "before later", tableNamesQuery)
	main.run("grep", "-r", "--include=report.txt", "was already recycled", old.DataDir+".diverged")
}
