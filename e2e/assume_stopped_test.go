//go:build linux

package e2e

import (
	"fmt"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/tier"
)

// TestAssumeStopped loses the only member of /failsafe while its standby is down (safety 3.13).
func TestAssumeStopped(t *testing.T) {
	tier.NeedAll(t)
	c := startCluster(t, testcluster.Options{Nodes: 2, Dynamic: shortTimeoutsWith("failsafe_mode")})
	leader := c.awaitHealthy()
	standby := c.standby(leader)
	c.checkReplication(leader, "kept")
	c.mustDo(standby.Stop)
	eventually(t, "/failsafe lists only the leader", func() (bool, string) {
		kv, err := c.Store.Get(t.Context(), c.Key("failsafe"))
		return err == nil && kv != nil && !strings.Contains(kv.Value, `"`+standby.Name+`"`), fmt.Sprint(kv, err)
	})
	c.mustDo(leader.KillHost)
	c.must(standby.Start())

	remedy := "failover --candidate " + standby.Name + " --assume-stopped " + leader.Name
	c.awaitCtlOutput("tanistctl "+remedy, "list")
	c.checkCtlFails("the failover is refused", "failover", "--candidate", standby.Name, "--force")
	if kv, err := c.Store.Get(t.Context(), c.Key("failover")); err != nil || kv != nil && kv.Value != "{}" {
		t.Errorf("the refused request is still there: %v, %v", kv, err)
	}
	c.ctl(append(strings.Fields(remedy), "--force")...)
	c.must(leader.Start())
	if now := c.awaitHealthy(); now != standby {
		t.Errorf("%s leads", now.Name)
	}
	c.awaitRow(leader, "kept")
}
