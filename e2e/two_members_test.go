//go:build linux

package e2e

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/tier"
)

// joinedConfig is a file as tanist init and tanist join write it: it never bootstraps etcd, and
// knows only this member and the first.
func joinedConfig(c *testcluster.Cluster, n *testcluster.Node) (map[string]any, error) {
	cfg, err := testcluster.BaseConfig(c, n)
	if err != nil {
		return nil, err
	}
	etcd, addresses := cfg["embedetcd"].(map[string]any), c.Store.Addresses()
	all := etcd["initial_cluster"].(map[string]any)
	etcd["initial_cluster"] = map[string]any{"n1": all["n1"], n.Name: all[n.Name]}
	etcd["hosts"], etcd["initial_cluster_state"] = addresses[:1], "existing"
	return cfg, nil
}

// growing is a cluster of three hosts, which are started one by one.
type growing struct{ *lostMajority }

// awaitCtl waits until tanistctl, with the file of n, prints something that matches pattern.
func (g growing) awaitCtl(n *testcluster.Node, pattern string, args ...string) {
	g.t.Helper()
	eventually(g.t, fmt.Sprintf("tanistctl %v on %s prints %s", args, n.Name, pattern), func() (bool, string) {
		out, _ := g.ctlOn(n, args...)
		return regexp.MustCompile(pattern).MatchString(out), out
	})
}

// awaitPair waits until etcd has two members, of which only primary votes, and standby streams.
func (g growing) awaitPair(primary, standby *testcluster.Node) {
	g.t.Helper()
	g.awaitCtl(standby, standby.Name+` .* learner .* healthy`, "etcd", "members")
	g.awaitCtl(standby, `(?s)streaming.*no automatic failover yet`, "list")
	g.awaitLeading(primary)
}

// checkSurvives loses the host of standby for longer than a session lasts, and brings it back.
func (g growing) checkSurvives(primary, standby *testcluster.Node) {
	g.t.Helper()
	pid, _ := primary.Postmaster()
	g.mustDo(standby.KillHost)
	eventually(g.t, "the member key of the lost host expires", func() (bool, string) {
		out, ok := g.ctlOn(primary, "list")
		return ok && !strings.Contains(out, "| "+standby.Name+" "), out
	})
	g.query(primary, "create table if not exists written_alone()")
	if now, _ := primary.Postmaster(); now != pid {
		g.t.Fatalf("%s was restarted when %s was lost", primary.Name, standby.Name)
	}
	g.must(standby.Start())
	g.awaitPair(primary, standby)
}

// No file is edited in the whole life of this cluster.
//
//evidence:partition may-skip
func TestClusterGrowsAndShrinks(t *testing.T) {
	tier.NeedAll(t)
	t.Parallel()
	g := growing{&lostMajority{cluster: newCluster(t, testcluster.Options{
		Kind: testcluster.EmbedEtcdStore, Nodes: 3, Dynamic: generatedSettings(false), Config: joinedConfig,
	})}}
	first, second, third := g.Nodes[0], g.Nodes[1], g.Nodes[2]
	g.must(first.Start())
	g.awaitCtl(first, "The DCS is running again", "etcd", "recover", "--force")
	g.awaitLeading(first)
	g.must(second.Start())
	g.awaitPair(first, second)
	g.checkSurvives(first, second)

	g.awaitCtl(first, "Successfully switched over", "switchover", "--force")
	g.awaitPair(second, first)
	g.checkSurvives(second, first)

	// The vote also follows the primary when its agent is stopped, and the host goes down after it.
	for _, turn := range [][2]*testcluster.Node{{second, first}, {first, second}} {
		g.mustDo(turn[0].Stop)
		g.awaitCtl(turn[1], turn[0].Name+` .* learner `, "etcd", "members")
		g.awaitLeading(turn[1])
		g.must(turn[0].Start())
		g.awaitPair(turn[1], turn[0])
	}

	// The primary's host is lost. The survivor's file lists only itself.
	g.writeAndAwait(second, "before_the_loss", first)
	g.mustDo(second.KillHost)
	g.awaitCtl(first, "(?s)its only voting member does not answer.*etcd recover", "list")
	g.choose(first)
	g.recoverAndLead(func() {})
	g.query(first, "select count(*) from before_the_loss")
	g.must(second.Start())
	g.awaitPair(first, second)

	g.must(third.Start())
	g.awaitJoined(second, third)
	eventually(t, "list stops warning", func() (bool, string) {
		out := g.mustCtl("list")
		return !strings.Contains(out, "failover yet"), out
	})
	g.mustDo(first.KillHost)
	leader := g.awaitNewLeader(first)
	g.awaitCtl(leader, "Success", "remove-member", first.Name, "--force")
	standby := map[*testcluster.Node]*testcluster.Node{second: third, third: second}[leader]
	g.awaitPair(leader, standby)
	g.checkSurvives(leader, standby)
}

// All hosts lose etcd's data, and keep their databases.
func TestRecoveryWithoutEtcdData(t *testing.T) {
	tier.NeedAll(t)
	t.Parallel()
	g := growing{&lostMajority{cluster: newCluster(t, testcluster.Options{
		Kind: testcluster.EmbedEtcdStore, Nodes: 2, Dynamic: generatedSettings(false), Config: joinedConfig,
	})}}
	first, second := g.Nodes[0], g.Nodes[1]
	g.must(first.Start())
	g.awaitCtl(first, "The DCS is running again", "etcd", "recover", "--force")
	g.awaitLeading(first)
	g.must(second.Start())
	g.awaitPair(first, second)
	g.choose(first)
	g.mustCtl("edit-config", "--force", "-p", "work_mem=7MB")
	g.writeAndAwait(first, "before_the_loss", second)

	for _, n := range g.Nodes {
		g.mustDo(n.KillHost)
	}
	g.must(g.Store.Wipe())
	g.must(g.StartAll())
	g.awaitCtl(second, "tanistctl etcd recover", "list")
	g.awaitCtl(second, "Is no other host running", "etcd", "recover")
	g.awaitCtl(second, "The DCS is running again", "etcd", "recover", "--force")
	primary := g.awaitHealthy() // either can win, as both have the same WAL
	g.awaitPair(primary, g.standby(primary))
	g.awaitCtl(first, "7MB", "show-config")
	g.query(first, "select count(*) from before_the_loss")
}
