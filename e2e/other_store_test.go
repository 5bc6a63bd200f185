//go:build linux

package e2e

import (
	"net/http"
	"testing"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/tier"
)

// TestMemberWithAnotherStore restarts the leader with a mistyped scope. It has never followed the
// member that it hands over to.
//
//evidence:risk9 may-skip
func TestMemberWithAnotherStore(t *testing.T) {
	tier.NeedAll(t)
	t.Parallel()
	c := startCluster(t, testcluster.Options{Nodes: 2, Dynamic: shortTimeouts()})
	moved := c.awaitHealthy()
	other := c.standby(moved)
	c.mustDo(moved.Stop)
	c.awaitHealthCheck(other, "/primary", http.StatusOK)
	cfg, err := testcluster.BaseConfig(moved.Cluster(), moved)
	c.must(err)
	testcluster.Set(cfg, "scope", "mistyped")
	c.must(moved.WriteConfig(cfg))
	c.must(moved.Start())
	c.awaitLogLine(moved, "its member "+other.Name+" runs at "+other.PGAddress()+" and has no key in this DCS")
	c.awaitHealthCheck(moved, "/primary", http.StatusServiceUnavailable)

	// That is what a wiped store with a dead primary looks like.
	c.mustDo(other.KillHost)
	c.awaitHealthCheck(moved, "/primary", http.StatusOK)
}
