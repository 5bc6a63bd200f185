//go:build linux

package e2e

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/tier"
)

// TestResumeOfAWipedStandbyCluster: the store loses the configuration and all that names the last
// leader. One resume waits for the first, and does without the second.
//
//evidence:c18 may-skip
func TestResumeOfAWipedStandbyCluster(t *testing.T) {
	tier.NeedAll(t)
	main := startCluster(t, testcluster.Options{Nodes: 1})
	source := main.awaitHealthy()
	dynamic := shortTimeouts()
	dynamic["standby_cluster"] = map[string]any{"host": source.Host, "port": source.PGPort}
	c := newCluster(t, testcluster.Options{Nodes: 2, Scope: "copy", Dynamic: dynamic})
	c.must(c.StartAll())
	main.query(source, "create table before_the_wipe as select 1 as n")
	for _, n := range c.Nodes {
		c.awaitTable(n, "before_the_wipe")
	}
	c.awaitStandbyLeader(nil)

	c.ctl("pause", "--wait")
	c.mustDo(func(ctx context.Context) error { return c.Store.Kill(ctx) })
	c.must(c.Store.Wipe())
	c.mustDo(c.Store.Start)
	for _, n := range c.Nodes {
		eventually(t, n.Name+" is back in the store", func() (bool, string) {
			kv, err := c.Store.Get(t.Context(), c.Key("members/"+n.Name))
			return kv != nil, fmt.Sprint(err)
		})
	}
	c.ctl("resume", "--wait")

	c.awaitStandbyLeader(nil)
	main.query(source, "create table after_the_wipe as select 1 as n")
	for _, n := range c.Nodes {
		c.awaitTable(n, "after_the_wipe")
		if c.query(n, "select pg_is_in_recovery()") != "true" {
			t.Errorf("%s was promoted", n.Name)
		}
	}
}

// TestPauseEndsByItself lets a pause reach its end time, and freezes the leader's agent as soon as
// the store shows that. Its guard must stop the server.
func TestPauseEndsByItself(t *testing.T) {
	tier.NeedAll(t)
	t.Parallel()
	c := startCluster(t, testcluster.Options{Nodes: 2, Dynamic: shortTimeouts()})
	leader := c.awaitHealthy()
	c.ctl("pause", "--for", "10s")
	eventually(t, "the end of the pause", func() (bool, string) {
		kv, err := c.Store.Get(t.Context(), c.Key("config"))
		return err == nil && !strings.Contains(string(kv.Value), "pause"), fmt.Sprint(err)
	})
	c.must(leader.FreezeAgent())
	c.awaitNewLeader(leader)
	if _, err := c.SQL(t.Context(), leader, "select 1"); err == nil {
		t.Errorf("the server of %s runs beside the new leader", leader.Name)
	}
	c.must(leader.ThawAgent())
	c.checkReplication(c.awaitHealthy(), "after_the_pause")
}
