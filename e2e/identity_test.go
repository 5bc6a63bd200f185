//go:build linux

package e2e

import (
	"fmt"
	"net/http"
	"testing"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/tier"
)

// TestCloneOfLeadersMachine starts a copy of the leader's files on another host. Both publish a
// name that each host resolves to itself, so the copy cannot find the original.
//
//evidence:c5 may-skip
func TestCloneOfLeadersMachine(t *testing.T) {
	tier.NeedAll(t)
	c := newCluster(t, testcluster.Options{Nodes: 1, Layout: testcluster.Namespaces,
		Config: func(c *testcluster.Cluster, n *testcluster.Node) (map[string]any, error) {
			cfg, err := testcluster.BaseConfig(c, n)
			testcluster.Set(cfg, "restapi.listen", "0.0.0.0:8008")
			testcluster.Set(cfg, "restapi.connect_address", "localhost:8008")
			testcluster.Set(cfg, "postgresql.connect_address", "localhost:5432")
			return cfg, err
		}})
	original := c.Nodes[0]
	clone, err := c.AddNode(original.Name)
	c.must(err)
	c.must(original.Start())
	c.awaitHealthCheck(original, "/primary", http.StatusOK)
	c.mustDo(original.Stop)
	c.run("cp", "-a", original.DataDir, clone.DataDir)
	c.must(original.Start())
	c.awaitHealthCheck(original, "/primary", http.StatusOK)
	postmaster, _ := original.Postmaster()

	c.must(clone.Start())
	c.awaitLogLine(clone, "rule=follow.own-key")
	if len(clone.Server()) > 0 {
		t.Error("the clone has started its server")
	}
	// The original still takes its own key over.
	c.mustDo(original.KillAgent)
	c.must(original.Start())
	c.awaitLogLine(original, "rule=start.take-over")
	c.awaitHealthCheck(original, "/primary", http.StatusOK)
	if now, _ := original.Postmaster(); now != postmaster {
		t.Error("the leader's server was restarted")
	}
}

// TestStrangerAtLeadersAddress gives the address of a lost leader to the primary of another
// cluster, which has the same name.
//
//evidence:c5 may-skip
func TestStrangerAtLeadersAddress(t *testing.T) {
	tier.NeedAll(t)
	c := startCluster(t, testcluster.Options{Nodes: 2, Dynamic: shortTimeouts()})
	leader := c.awaitHealthy()
	standby := c.standby(leader)
	c.mustDo(standby.Stop) // it is to find the stranger there, and no earlier
	key, err := c.Store.Get(t.Context(), c.Key("members/"+leader.Name))
	c.must(err)
	c.mustDo(leader.KillHost)
	other := newCluster(t, testcluster.Options{Nodes: 1, Scope: "other",
		Config: func(c *testcluster.Cluster, n *testcluster.Node) (map[string]any, error) {
			n.Name, n.Host, n.RESTPort = leader.Name, leader.Host, leader.RESTPort
			return testcluster.BaseConfig(c, n)
		}})
	other.must(other.StartAll())
	stranger := other.awaitHealthy()
	postmaster, _ := stranger.Postmaster()

	// On Kubernetes a member key outlives its pod like this.
	c.must(c.Store.Put(t.Context(), c.Key("members/"+leader.Name), key.Value))
	c.checkCtlFails("another agent answers at its address: "+leader.Name+" of the cluster other",
		"restart", c.Scope, leader.Name, "--force")
	if now, _ := stranger.Postmaster(); now != postmaster {
		t.Error("the other cluster's server was restarted")
	}
	c.must(standby.Start())
	c.awaitHealthCheck(standby, "/primary", http.StatusOK)
}

// TestResumeNeedsLeadersAgent ends maintenance mode while the member key of a dead agent lasts.
//
//evidence:c18 may-skip
func TestResumeNeedsLeadersAgent(t *testing.T) {
	tier.NeedAll(t)
	c := startCluster(t, testcluster.Options{Nodes: 2})
	leader := c.awaitHealthy()
	c.ctl("pause", "--wait")
	c.mustDo(leader.KillAgent)
	c.checkCtlFails("the last leader, does not answer", "resume")
	c.must(leader.Start())
	c.awaitHealthCheck(leader, "/primary", http.StatusOK)
	c.ctl("resume", "--wait")
}

// TestGuardIsArmedWhenResumeReturns kills the leader's agent right after its response.
//
//evidence:c18 may-skip
func TestGuardIsArmedWhenResumeReturns(t *testing.T) {
	tier.NeedAll(t)
	c := startCluster(t, testcluster.Options{Nodes: 1})
	leader := c.awaitHealthy()
	c.ctl("pause", "--wait")
	c.awaitLogLine(leader, "PAUSE: no action")
	code, reply, err := leader.REST(t.Context(), http.MethodPatch, "/config", map[string]any{"pause": nil})
	if code != http.StatusOK {
		t.Fatal(code, reply, err)
	}
	c.mustDo(leader.KillAgent)
	eventually(t, "the guard stops the server", func() (bool, string) {
		pid, runs := leader.Postmaster()
		return !runs, fmt.Sprint("postmaster ", pid)
	})
}
