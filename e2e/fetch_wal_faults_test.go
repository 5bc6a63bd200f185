//go:build linux

package e2e

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/privilege"
	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/fault"
	"github.com/tanist-ha/tanist/internal/testing/tier"
)

// fetchStep is a moment of a hand-over with a fetch of WAL: when a member logs the text.
type fetchStep struct {
	name, text string
	onStandby  bool
}

var fetchSteps = []fetchStep{
	{"offer", "fetch the WAL that it is missing", false},
	{"download", "fetching the last WAL", true},
	{"replay", "fetched the last WAL", true},
	{"release", "releasing the leader key", false},
	{"rejoin", "starting as a secondary", false},
}

// TestFetchWALInterrupted kills the agent of either member, or cuts its power, at each step. The
// member is back at once and finds its leader key, so a primary may recover in place beside a
// standby that has fetched its WAL. No commit may be lost, and both must end with the same WAL.
func TestFetchWALInterrupted(t *testing.T) {
	tier.NeedAll(t)
	privilege.NeedMounts(t)
	c := newCluster(t, testcluster.Options{Nodes: 2})
	disks := map[*testcluster.Node]*testcluster.Disk{}
	for _, n := range c.Nodes {
		disk, err := n.AddDisk("disk", 1500)
		c.must(err)
		disks[n], n.DataDir = disk, filepath.Join(disk.Dir, "main")
		cfg, err := testcluster.BaseConfig(c.Cluster, n)
		c.must(err)
		c.must(n.WriteConfig(cfg))
	}
	c.must(fault.StartAgents(c.Nodes...))
	c.allowLongRecovery()
	faults := []struct {
		name string
		hit  func(*testcluster.Node) error
	}{
		{"kill", func(n *testcluster.Node) error { return n.KillAgent(t.Context()) }},
		{"power", func(n *testcluster.Node) error {
			n.SignalAll(syscall.SIGSTOP) // or the processes would react to the errors of the disk
			return errors.Join(disks[n].Detach(), n.KillHost(t.Context()), disks[n].Reattach(t.Context()))
		}},
	}
	var phases []phase
	for _, step := range fetchSteps {
		for _, f := range faults {
			for _, victim := range []string{"primary", "standby"} {
				name := step.name + "_" + f.name + "_" + victim
				play := func(c *cluster) { c.interruptFetch(name, step, victim == "standby", f.hit) }
				phases = append(phases, phase{name, play})
			}
		}
	}
	c.runPhases(phases)
}

// interruptFetch crashes a primary whose standby is missing several megabytes of commits.
func (c *cluster) interruptFetch(table string, step fetchStep, hitsStandby bool, hit func(*testcluster.Node) error) {
	c.query(c.awaitHealthy(), "checkpoint")
	primary, standby := c.prepareLongRecovery("before_" + table)
	c.writeUnsent(primary, table)
	c.query(primary, "insert into "+table+" select 42 from generate_series(2, 100000)")

	pick := map[bool]*testcluster.Node{false: primary, true: standby}
	witness := pick[step.onStandby]
	seen := len(witness.Log())
	c.must(primary.KillPostmaster())
	c.mustDo(func(ctx context.Context) error {
		return testcluster.AwaitEvery(ctx, time.Millisecond, step.text, func(context.Context) error {
			if !strings.Contains(witness.Log()[seen:], step.text) {
				return fmt.Errorf("%s has not logged it", witness.Name)
			}
			return nil
		})
	})
	c.must(hit(pick[hitsStandby]))
	c.must(fault.StartAgents(c.Nodes...))

	leader := c.awaitHealthy()
	c.t.Logf("handed over: %t", leader != primary)
	c.checkReplication(leader, "after_"+table)
	for _, n := range c.Nodes {
		if rows := c.query(n, "select count(*) from "+table); rows != "100000" {
			c.t.Errorf("%s has %s of 100000 committed rows", n.Name, rows)
		}
	}
}
