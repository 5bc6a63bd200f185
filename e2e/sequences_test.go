//go:build linux

package e2e

import (
	"strings"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/tier"
)

// TestSequences runs commands as a script does: each begins when the one before it has ended, and
// must succeed. The test waits for nothing in between. With the default loop_wait, whatever a
// command leaves to the next loop comes too late.
func TestSequences(t *testing.T) {
	tier.NeedAll(t)
	t.Parallel()
	c := startCluster(t, testcluster.Options{Dynamic: map[string]any{"ttl": 30, "loop_wait": 10, "retry_timeout": 10}})
	for _, s := range []struct {
		name string
		run  func(c *cluster)
	}{
		{"edit-config, restart --pending", editThenRestart},
		{"PATCH, restart", patchThenRestart},
		{"reload, restart --pending", reloadThenRestart},
		{"reload of a tag, switchover", reloadThenSwitchover},
		{"schedule, flush", scheduleThenFlush},
		{"work on a member, switchover to it", workThenSwitchover},
		{"synchronous mode, switchover", synchronousThenSwitchover},
		{"the same work in synchronous mode", workThenSwitchover},
	} {
		t.Run(s.name, func(t *testing.T) {
			sub := *c
			sub.t = t
			sub.awaitHealthy()
			s.run(&sub)
		})
	}
}

// roles returns the leader and a standby, without waiting for either.
func (c *cluster) roles() (leader, standby *testcluster.Node) {
	c.t.Helper()
	leader, err := c.Leader(c.t.Context())
	c.must(err)
	return leader, c.standby(leader)
}

func (c *cluster) switchTo(n *testcluster.Node) {
	c.t.Helper()
	c.ctl("switchover", "--force", "--candidate", n.Name)
}

func (c *cluster) checkSetting(name, want string, nodes ...*testcluster.Node) {
	c.t.Helper()
	for _, n := range nodes {
		if got := c.query(n, "show "+name); got != want {
			c.t.Errorf("%s runs with %s = %s, want %s", n.Name, name, got, want)
		}
	}
}

func editThenRestart(c *cluster) {
	c.ctl("edit-config", "--force", "-p", "wal_buffers=3MB")
	if list := c.ctl("list", "-f", "tsv"); strings.Count(list, "->3MB") != len(c.Nodes) {
		c.t.Errorf("not all members show the pending restart:\n%s", list)
	}
	c.ctl("restart", "--pending", "--rolling", "--force")
	c.checkSetting("wal_buffers", "3MB", c.Nodes...)
}

// patchThenRestart changes settings through one member, which tells no other.
func patchThenRestart(c *cluster) {
	for _, step := range [][]string{{"43", "--pending", "--rolling"}, {"44", "--rolling"}, {"45", "--pending"}} {
		parameters := map[string]any{"max_connections": step[0]} // the first is lower than before
		c.must(c.PatchConfig(c.t.Context(), map[string]any{"postgresql": map[string]any{"parameters": parameters}}))
		c.ctl(append([]string{"restart", "--force"}, step[1:]...)...)
		c.checkSetting("max_connections", step[0], c.Nodes...)
	}
}

func reloadThenRestart(c *cluster) {
	_, standby := c.roles()
	c.rewriteConfig(standby, testcluster.BaseConfig, "postgresql.parameters.max_files_per_process", 777)
	c.ctl("reload", "--force")
	c.ctl("restart", "--pending", "--force")
	c.checkSetting("max_files_per_process", "777", standby)
}

func reloadThenSwitchover(c *cluster) {
	_, standby := c.roles()
	c.rewriteConfig(standby, testcluster.BaseConfig, "tags.nofailover", true)
	c.ctl("reload", c.Scope, standby.Name, "--force")
	c.checkCtlFails("nofailover", "switchover", "--force", "--candidate", standby.Name)
	c.rewriteConfig(standby, testcluster.BaseConfig, "tags.nofailover", false)
	c.ctl("reload", c.Scope, standby.Name, "--force")
	c.switchTo(standby)
}

func scheduleThenFlush(c *cluster) {
	later := time.Now().Add(time.Hour).Format(time.RFC3339)
	c.ctl("restart", "--scheduled", later, "--force")
	c.ctl("restart", "--scheduled", later, "--force") // replaces it
	if out := c.ctl("flush", c.Scope, "restart", "--force"); strings.Count(out, "Success") != len(c.Nodes) {
		c.t.Errorf("not all restarts were withdrawn:\n%s", out)
	}
	c.ctl("switchover", "--scheduled", later, "--force")
	c.ctl("flush", c.Scope, "switchover", "--force")
	if list := c.ctl("list"); strings.Contains(strings.ToLower(list), "scheduled") {
		c.t.Errorf("something is still scheduled:\n%s", list)
	}
}

// workThenSwitchover disturbs the next leader, or the present one, just before the switchover. Each
// step also follows a switchover.
func workThenSwitchover(c *cluster) {
	for _, work := range []func(leader, next *testcluster.Node){
		func(_, next *testcluster.Node) { c.ctl("restart", c.Scope, next.Name, "--force") },
		func(leader, _ *testcluster.Node) { c.ctl("restart", c.Scope, leader.Name, "--force") },
		func(_, next *testcluster.Node) { c.ctl("reinit", c.Scope, next.Name, "--force", "--wait") },
		func(_, _ *testcluster.Node) { c.installEverywhere(); c.reexec(len(c.Nodes)) },
		func(_, next *testcluster.Node) {
			c.ctl("pause", "--member", next.Name)
			c.ctl("resume", "--member", next.Name)
		},
	} {
		leader, next := c.roles()
		work(leader, next)
		c.switchTo(next)
	}
	c.ctl("restart", "--rolling", "--force")
	c.ctl("switchover", "--force")
}

func synchronousThenSwitchover(c *cluster) {
	for _, mode := range []string{"quorum", "false", "true"} {
		c.ctl("edit-config", "--force", "-s", "synchronous_mode="+mode)
		c.ctl("switchover", "--force")
	}
}
