//go:build linux

package e2e

import (
	"context"
	"fmt"
	"testing"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/tier"
)

// TestResumeOfAWipedStandbyCluster: the store loses the configuration and all that names the last
// leader. One resume waits for the first, and does without the second.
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
