//go:build linux

package e2e

import (
	"testing"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
)

// TestOnlyMemberKeepsUnloggedTables: a clean restart of its agent starts the server as the primary.
func TestOnlyMemberKeepsUnloggedTables(t *testing.T) {
	if testing.Short() {
		t.Skip("a cluster")
	}
	t.Parallel()
	c := startCluster(t, testcluster.Options{Nodes: 1, Dynamic: shortTimeouts()})
	n := c.awaitHealthy()
	c.query(n, "create unlogged table scratch as select 1 as n")
	c.mustDo(n.Stop)
	c.must(n.Start())
	if rows := c.query(c.awaitHealthy(), "select count(*)::text from scratch"); rows != "1" {
		t.Errorf("the unlogged table has %s rows, want 1", rows)
	}
}
