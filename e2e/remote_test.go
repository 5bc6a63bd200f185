//go:build linux

package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/tier"
)

// newStandbyCluster creates a standby cluster without starting its agents. Its method "backup"
// copies the folder backup.
func newStandbyCluster(t *testing.T, nodes int, remote map[string]any, backup string) *cluster {
	t.Helper()
	dynamic := shortTimeouts()
	dynamic["standby_cluster"] = remote
	return newCluster(t, testcluster.Options{Nodes: nodes, Scope: "copy", Dynamic: dynamic,
		Config: func(c *testcluster.Cluster, n *testcluster.Node) (map[string]any, error) {
			cfg, err := testcluster.BaseConfig(c, n)
			testcluster.Set(cfg, "postgresql.pg_hba",
				[]any{"local all all trust", "host all,replication all 127.0.0.0/8 trust"})
			if backup != "" {
				// the old name of no_leader
				testcluster.Set(cfg, "postgresql.backup", map[string]any{"no_master": true, "no_params": true,
					"command": "cp -a " + backup + "/. " + n.DataDir})
			}
			return cfg, err
		}})
}

// TestRemoteHosts lists both members of the other cluster, its standby first. The copy follows the
// primary, and leaves no slot elsewhere.
func TestRemoteHosts(t *testing.T) {
	tier.NeedAll(t)
	t.Parallel()
	main := startCluster(t, testcluster.Options{Nodes: 2, Dynamic: shortTimeouts(),
		Config: func(c *testcluster.Cluster, n *testcluster.Node) (map[string]any, error) {
			n.PGPort = c.Nodes[0].PGPort
			return testcluster.BaseConfig(c, n)
		}})
	first := main.awaitHealthy()
	second := main.standby(first)
	remote := map[string]any{"host": second.Host + "," + first.Host, "port": first.PGPort, "primary_slot_name": "far"}
	c := newStandbyCluster(t, 1, remote, "")
	c.must(c.StartAll())
	n := c.awaitStandbyLeader(nil)
	c.writeAndAwait(first, "from_the_first", n)
	if main.query(second, countSlot("far")) != "0" {
		t.Error("a slot was made on the remote standby, where it keeps WAL for ever")
	}
	main.ctl("switchover", "--candidate", second.Name, "--force")
	c.writeAndAwait(main.awaitNewLeader(first), "from_the_second", n)
}

// TestRemoteWithoutAgent copies a server that no agent runs, and whose configuration is outside of
// its data directory, as on Debian. Then an agent takes that server over while it runs.
func TestRemoteWithoutAgent(t *testing.T) {
	tier.NeedAll(t)
	t.Parallel()
	main := newCluster(t, testcluster.Options{Nodes: 2, Dynamic: shortTimeouts()})
	source := main.Nodes[0]
	etc := main.startByHand(source)
	c := newStandbyCluster(t, 1, map[string]any{"host": source.Host, "port": source.PGPort}, "")
	n := c.Nodes[0]
	c.writeTags(n, map[string]any{"nofailover": true})
	c.must(n.Start())
	c.awaitCtlOutput("nofailover", "explain", c.Scope, n.Name) // why it makes no first copy
	c.setTags(n, nil)
	c.writeAndAwait(source, "before_the_agent", c.awaitStandbyLeader(nil))
	c.mustDo(n.Stop)

	before, _ := source.Postmaster()
	cfg, err := testcluster.BaseConfig(main.Cluster, source)
	main.must(err)
	testcluster.Set(cfg, "postgresql.config_dir", etc)
	main.must(source.WriteConfig(cfg))
	main.must(source.Start())
	main.awaitNewLeader(nil)
	main.must(main.Nodes[1].Start())
	main.awaitTables("before_the_agent")
	if now, _ := source.Postmaster(); now != before {
		t.Error("the server was restarted")
	}
}

// startByHand makes and starts a server on the host of n, and returns the folder of its
// configuration.
func (c *cluster) startByHand(n *testcluster.Node) string {
	c.t.Helper()
	etc, err := n.MakeDir("etc", 0o700)
	c.must(err)
	c.run(c.PGBin+"/initdb", "--no-sync", "--username=postgres", n.DataDir)
	for name, text := range map[string]string{
		"pg_ident.conf": "",
		"pg_hba.conf": "local all all trust\n" +
			"host all all 127.0.0.0/8 trust\n" +
			"host replication all 127.0.0.0/8 trust\n",
		"postgresql.conf": fmt.Sprintf(
			"data_directory = '%s'\nlisten_addresses = '%s'\nport = %d\nunix_socket_directories = '%s'\n",
			n.DataDir, n.Host, n.PGPort, n.SocketDir),
	} {
		c.must(os.Remove(filepath.Join(n.DataDir, name)))
		_, err := n.WriteFile("etc/"+name, text)
		c.must(err)
	}
	c.run(c.PGBin+"/pg_ctl", "start", "-D", etc, "-l", n.Dir+"/server.log")
	c.query(n, "create role replicator login replication")
	return etc
}

// startArchivePair starts a cluster and a standby cluster that share nothing but an archive. Each
// has one member.
func startArchivePair(t *testing.T) (main, c *cluster) {
	t.Helper()
	main = startCluster(t, testcluster.Options{Nodes: 1, Config: withArchive})
	old := main.awaitHealthy()
	remote := map[string]any{"restore_command": main.restoreCommand(), "create_replica_methods": []any{"backup"}}
	c = newStandbyCluster(t, 1, remote, main.baseBackup(old))
	c.must(c.StartAll())
	n := c.awaitStandbyLeader(nil)
	c.patchConfig(n, parameters(map[string]any{
		"archive_mode": "on", "archive_command": "cp %p " + main.Dir + "/archive/%f",
	}))
	c.awaitStatus(n, "waits for a restart", hasPendingRestart)
	c.ctl("restart", c.Scope, n.Name, "--force")
	return main, c
}

// TestRemoteArchiveForked promotes before it demotes. The former primary says that it has diverged,
// and its advice works.
func TestRemoteArchiveForked(t *testing.T) {
	tier.NeedAll(t)
	t.Parallel()
	t.Run("short", func(t *testing.T) { forkArchive(t, 1) })
	t.Run("past the checkpoint", func(t *testing.T) { forkArchive(t, 4) })
}

// forkArchive lets the promoted cluster archive the given number of files. The former primary
// prefers them to its own WAL, even for its last checkpoint.
func forkArchive(t *testing.T, files int) {
	tier.NeedAll(t)
	t.Parallel()
	main, c := startArchivePair(t)
	old, n := main.Nodes[0], c.Nodes[0]
	c.ctl("promote-cluster", "--force")
	c.writeAndAwait(c.awaitHealthy(), "later")
	for range files {
		c.query(n, "select pg_logical_emit_message(false, 'x', 'y')")
		c.archiveNow(n)
	}
	main.writeAndAwait(old, "lost")
	main.patchConfig(old, map[string]any{"standby_cluster": map[string]any{"restore_command": main.restoreCommand()}})
	main.awaitCtlOutput("set standby_cluster.host", "list")
	main.awaitCtlOutput("set standby_cluster.host", "explain", main.Scope, old.Name)
	main.patchConfig(old, map[string]any{"standby_cluster": map[string]any{"host": n.Host, "port": n.PGPort}})
	main.awaitQuery(old, "later", tableNamesQuery)
}

// TestRemoteArchiveSwap exchanges the roles of the two clusters.
func TestRemoteArchiveSwap(t *testing.T) {
	tier.NeedAll(t)
	t.Parallel()
	main, c := startArchivePair(t)
	old, n := main.Nodes[0], c.Nodes[0]
	main.writeAndAwait(old, "before")
	main.ctl("demote-cluster", "--force", "--restore-command", main.restoreCommand())
	c.awaitTable(n, "before")
	c.ctl("promote-cluster", "--force")
	c.writeAndAwait(c.awaitHealthy(), "later")
	// The source was on timeline 1, and could have taken the next numbers unseen.
	c.awaitQuery(n, "true", "select (left(pg_walfile_name(pg_current_wal_lsn()), 8) > '00000008')::text")
	c.archiveNow(n)
	main.awaitQuery(old, "before later", tableNamesQuery)
}
