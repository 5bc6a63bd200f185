//go:build linux

package e2e

import (
	"fmt"
	"testing"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
)

// TestRemoteArchiveRewind rewinds a member of a standby cluster that knows no primary: the only
// source is the standby leader.
func TestRemoteArchiveRewind(t *testing.T) {
	longForm(t)
	main := startCluster(t, testcluster.Options{Nodes: 1, Config: archiving})
	source := main.healthy()
	c := standbyOf(t, 2, map[string]any{"restore_command": main.restoreCommand(), "create_replica_methods": []any{"backup"}},
		main.baseBackup(source))
	c.must(c.StartAll())
	n := c.standby(c.standbyLeader(nil))
	// that of standby_cluster wins
	c.patch(c.standby(n), parameters(map[string]any{"restore_command": "false", "work_mem": "5MB"}))
	c.yields(c.standby(n), "5MB", "show work_mem")
	main.arrives(source, "before")
	main.archiveNow(source)
	c.holds(n, "before")

	c.step(n.Stop)
	c.must(n.StartServer())
	c.yields(n, "true", "select pg_promote()")
	c.arrives(n, "stray")
	c.step(n.KillHost)
	main.arrives(source, "later")
	main.archiveNow(source)
	c.must(n.Start())
	c.yields(n, "before later", tableNames)
}

// TestRemoteFailback promotes a copy while the first cluster goes on writing, and then makes the
// first one the copy. The WAL that its rewind needs is in its own archive only, not in the one that
// standby_cluster names.
func TestRemoteFailback(t *testing.T) {
	longForm(t)
	main := startCluster(t, testcluster.Options{Nodes: 1, Config: archiving})
	old := main.healthy()
	main.patch(old, parameters(map[string]any{"wal_keep_size": "16MB"}))
	c := standbyOf(t, 1, map[string]any{"host": old.Host, "port": old.PGPort}, "")
	c.must(c.StartAll())
	c.arrives(old, "before", c.standbyLeader(nil))
	c.ctl("promote-cluster", "--force")
	now := c.healthy()
	c.arrives(now, "later")
	main.arrives(old, "stray")
	for range 3 {
		main.archiveNow(old)
		main.query(old, "checkpoint")
	}
	main.ctl("demote-cluster", "--force", "--host", now.Host, "--port", fmt.Sprint(now.PGPort), "--restore-command", c.restoreCommand())
	main.yields(old, "before later", tableNames)
	main.run("grep", "-r", "--include=report.txt", "was already recycled", old.DataDir+".diverged")
}
