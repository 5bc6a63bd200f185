//go:build linux

package e2e

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/internal/testing/privilege"
	"github.com/tanist-ha/tanist/internal/testing/testcluster"
)

// TestDiskFullAtPromote fills the disk of the only standby and then loses the leader. The standby
// cannot be promoted and reports why. It loses nothing, and leads as soon as there is room.
func TestDiskFullAtPromote(t *testing.T) {
	privilege.NeedMounts(t)
	c := startCluster(t, testcluster.Options{Nodes: 1, Dynamic: shortTimeouts()})
	old := c.awaitHealthy()
	c.query(old, "create table kept as select generate_series(1, 1000) as i")
	n, dir := c.joinOnSmallDisk(200)
	c.checkReplication(old, "before")

	filler := filepath.Join(dir, "filler")
	fillDisk(t, filler)
	c.mustDo(old.KillHost)
	eventually(t, "it says that the disk is full", func() (bool, string) {
		ctx, cancel := c.ctx()
		defer cancel()
		out, _, _ := c.Ctl(ctx, "explain", c.Scope, n.Name)
		output := out + n.Log()
		full := strings.Contains(output, "No space left on device") ||
			strings.Contains(output, "no space left on device") ||
			strings.Contains(output, "could not write init file") // all that a running server reports to a new client
		return full, output
	})
	if !n.Running() {
		t.Fatalf("the agent has ended:\n%s", n.Log())
	}
	c.must(os.Remove(filler))
	if leader := c.awaitNewLeader(old); leader != n {
		t.Fatalf("%s leads", leader.Name)
	}
	if got := c.query(n, "select count(*) from kept"); got != "1000" {
		t.Errorf("%s of 1000 rows are left", got)
	}
	c.checkNoStackTrace(n.Log())
}

// joinOnSmallDisk starts a second member on a file system of its own, which is mounted at dir.
func (c *cluster) joinOnSmallDisk(megabytes int) (n *testcluster.Node, dir string) {
	c.t.Helper()
	n, err := c.AddNode("n2")
	c.must(err)
	dir, err = n.MountTmpfs("disk", megabytes)
	c.must(err)
	n.DataDir = filepath.Join(dir, "data")
	cfg, err := testcluster.BaseConfig(c.Cluster, n)
	c.must(err)
	c.must(n.WriteConfig(cfg))
	c.must(n.Start())
	return n, dir
}

// fillDisk writes a file until its file system is full.
func fillDisk(t *testing.T, path string) {
	t.Helper()
	f, err := os.Create(path)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	zeros, err := os.Open("/dev/zero")
	if err != nil {
		t.Fatal(err)
	}
	defer zeros.Close()
	if n, err := io.Copy(f, zeros); err == nil {
		t.Fatalf("the disk took %d bytes and is not full", n)
	}
}
