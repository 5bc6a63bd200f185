//go:build linux

package e2e

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/tier"
	"github.com/tanist-ha/tanist/postgres/pgtest"
)

// TestSetupFailingArchive has two members in strict synchronous mode and asynchronous pgBackRest,
// whose repository goes away before a switchover.
//
//evidence:c16 may-skip
func TestSetupFailingArchive(t *testing.T) {
	tier.NeedAll(t)
	t.Parallel()
	needTraits(t, machineWith(t, pgtest.BinDir(t)), []string{"pgbackrest"})
	dynamic := map[string]any{"ttl": 20, "loop_wait": 1, "synchronous_mode": true, "synchronous_mode_strict": true}
	c := newCluster(t, testcluster.Options{Nodes: 2, Dynamic: dynamic})
	b := newBackupRepo(c)
	for _, n := range c.Nodes {
		push := b.command(n, "--archive-async", "--spool-path="+n.Dir, "archive-push", "%p")
		b.configure(n, map[string]any{"postgresql.parameters.archive_command": push})
	}
	c.must(c.StartAll())
	old := c.awaitHealthy()
	next := c.syncStandby()
	// The asynchronous archiver already tries, and holds the lock for a moment each time.
	eventually(t, "the stanza is created", func() (bool, string) {
		out, code, err := c.Run(t.Context(), strings.Fields(b.command(old, "stanza-create"))...)
		return err == nil && code == 0, out + errText(err)
	})
	archive := filepath.Join(b.repository, "archive")
	c.must(os.Rename(archive, archive+".away"))
	var segments []string
	for _, table := range []string{"one", "two", "three"} {
		c.query(old, "create table "+table+" ()")
		segments = append(segments, c.query(old, "select pg_walfile_name(pg_switch_wal())"))
	}

	c.ctl("switchover", "--candidate", next.Name, "--force")
	c.checkReplication(c.awaitHealthy(), "while_the_archive_fails")
	notice := func(want bool) {
		eventually(t, "list shows whether WAL waits", func() (bool, string) {
			out := c.ctl("list")
			return strings.Contains(out, "WAL of "+old.Name+" was not archived") == want, out
		})
	}
	notice(true)
	c.mustDo(old.KillAgent)
	c.must(old.Start())
	c.awaitHealthy()
	c.must(os.Rename(archive+".away", archive))
	eventually(t, "the archive has no hole", func() (bool, string) {
		for _, name := range segments {
			if found, _ := filepath.Glob(archive + "/demo/*/*/" + name + "-*"); len(found) == 0 {
				return false, name + " is missing"
			}
		}
		return true, ""
	})
	notice(false)
}

// TestSetupDemotionWithoutArchive demotes a cluster whose archive_command is empty.
func TestSetupDemotionWithoutArchive(t *testing.T) {
	tier.NeedAll(t)
	t.Parallel()
	dynamic := map[string]any{"postgresql": map[string]any{"parameters": map[string]any{"archive_mode": "on"}}}
	c := startCluster(t, testcluster.Options{Nodes: 1, Dynamic: dynamic})
	c.checkCtlFails("does not archive its WAL", "demote-cluster", "--restore-command", "false", "--force")
}
