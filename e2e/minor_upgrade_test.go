//go:build linux

package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/tier"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/pgtest"
)

// TestSetupMinorUpgrade plays the manual's minor upgrade of PostgreSQL under a writing client.
// PG_OLDER_MINOR names the programs of an older release of the same major version. Without it, the
// servers start on a copy of the installed program, which the upgrade deletes as a package would.
func TestSetupMinorUpgrade(t *testing.T) {
	tier.NeedAll(t)
	installed, older := pgtest.BinDir(t), os.Getenv("PG_OLDER_MINOR")
	debianBinDir := fmt.Sprintf("usr/lib/postgresql/%d/bin", pgtest.Major(t, installed))
	binDir := func(n *testcluster.Node) string { return filepath.Join(n.Dir, debianBinDir) }
	settings := reexecSettings()
	settings["synchronous_mode"] = true
	c := newCluster(t, testcluster.Options{Dynamic: settings,
		Config: func(c *testcluster.Cluster, n *testcluster.Node) (map[string]any, error) {
			cfg, err := testcluster.BaseConfig(c, n)
			testcluster.Set(cfg, "postgresql.bin_dir", binDir(n))
			return cfg, err
		}})
	for _, n := range c.Nodes {
		c.installOldPostgres(binDir(n), older, installed)
	}
	c.must(c.StartAll())
	old := c.awaitHealthy()
	c.awaitSynchronousStandby(old)
	from, rows := c.serverVersion(old), c.startLedger(old)

	for _, n := range c.Nodes {
		c.linkPrograms(installed, binDir(n))
	}
	rows.awaitProgress()
	restart := []string{"restart", "--rolling", "--force"}
	if older != "" {
		out, _, err := c.Run(t.Context(), filepath.Join(installed, "postgres"), "--version")
		c.must(err)
		restart = append(restart, "--pg-version", strings.Fields(out)[2])
	}
	t.Log(c.ctl(restart...))

	leader := c.awaitHealthy()
	rows.awaitProgress()
	if lost := rows.lost(leader); len(lost) > 0 || leader == old {
		t.Errorf("%s led, %s leads; lost rows: %v", old.Name, leader.Name, lost)
	}
	for _, n := range c.Nodes {
		pid, _ := n.Postmaster()
		runs, err := os.Stat(fmt.Sprintf("/proc/%d/exe", pid))
		c.must(err)
		if want, err := os.Stat(filepath.Join(installed, "postgres")); err != nil || !os.SameFile(runs, want) {
			t.Errorf("the server of %s does not run the installed program (%v)", n.Name, err)
		}
	}
	to := c.serverVersion(leader)
	if out := c.ctl("version", c.Scope); strings.Count(out, "PostgreSQL "+to.String()) != len(c.Nodes) {
		t.Errorf("not all run %s:\n%s", to, out)
	}
	t.Logf("from %s to %s: %d commits, none lost; writes paused for %v", from, to, len(rows.Acks), rows.longestGap())
}

func (c *cluster) serverVersion(n *testcluster.Node) postgres.Version {
	c.t.Helper()
	number, err := strconv.Atoi(c.query(n, "show server_version_num"))
	c.must(err)
	return postgres.Version(number)
}

// installOldPostgres fills dir with the programs of older, or else with a copy of the installed
// server and its tools.
func (c *cluster) installOldPostgres(dir, older, installed string) {
	c.t.Helper()
	c.must(os.MkdirAll(dir, 0o755))
	if older != "" {
		c.linkPrograms(older, dir)
		return
	}
	c.linkPrograms(installed, dir)
	server, err := os.ReadFile(filepath.Join(installed, "postgres"))
	c.must(err)
	c.must(os.Remove(filepath.Join(dir, "postgres")))
	c.must(os.WriteFile(filepath.Join(dir, "postgres"), server, 0o755))
	installed, err = filepath.EvalSymlinks(installed)
	c.must(err)
	// A server that was moved looks for its files relative to itself. The last path is Debian's.
	for _, path := range []string{"../lib", "../share", "../../../../share"} {
		c.must(os.Symlink(filepath.Join(installed, path), filepath.Join(dir, path)))
	}
}

// linkPrograms replaces each program in the folder to with a link to that in from.
func (c *cluster) linkPrograms(from, to string) {
	c.t.Helper()
	programs, err := os.ReadDir(from)
	c.must(err)
	for _, p := range programs {
		c.must(os.Symlink(filepath.Join(from, p.Name()), filepath.Join(to, "new")))
		c.must(os.Rename(filepath.Join(to, "new"), filepath.Join(to, p.Name())))
	}
}
