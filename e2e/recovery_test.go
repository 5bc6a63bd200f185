//go:build linux

package e2e

import (
	"fmt"
	"net/http"
	"os"
	"strings"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
)

// crashPhases are the phases of TestLifeCycle in which the leader's server crashes and does not
// come back at once.
var crashPhases = []phase{
	{"no time for a restart in place", takesOverAtOnce},
	{"a server that does not start", takesOverFromABrokenServer},
}

// takesOverAtOnce: with primary_start_timeout 0 a standby leads after a crash. Patroni's older name
// of the setting does the same.
func takesOverAtOnce(c *cluster) {
	old := c.awaitHealthy()
	c.patchConfig(old, map[string]any{"master_start_timeout": 0})
	_, config, err := old.REST(c.t.Context(), http.MethodGet, "/config", nil)
	if err != nil || !strings.Contains(config, `"master_start_timeout":0`) {
		c.t.Errorf("GET /config does not have what was set: %s, %v", config, err)
	}
	c.checkReplication(old, "before_the_crash")
	c.must(old.KillPostmaster())
	leader := c.awaitNewLeader(old)
	c.patchConfig(leader, map[string]any{"master_start_timeout": nil})
	if now := c.awaitHealthy(); now != leader {
		c.t.Errorf("%s leads, %s did", now.Name, leader.Name)
	}
}

// takesOverFromABrokenServer: the crashed server has a setting with which it cannot start. A
// standby leads, and the user's callback reports that this server was demoted.
func takesOverFromABrokenServer(c *cluster) {
	old := c.awaitHealthy()
	callbackLog, err := old.WriteFile("callback.log", "")
	c.must(err)
	cfg, err := c.Config(c.Cluster, old)
	c.must(err)
	testcluster.Set(cfg, "postgresql.callbacks.on_role_change", `sh -c 'echo "$@" >> `+callbackLog+`' sh`)
	testcluster.Set(cfg, "postgresql.parameters.shared_preload_libraries", "not_installed")
	c.must(old.WriteConfig(cfg))
	c.must(old.Reload())
	c.awaitStatus(old, "waits for a restart", hasPendingRestart)
	// The agent falls back to its previous settings, but cannot undo an ALTER SYSTEM.
	c.query(old, "alter system set shared_preload_libraries = not_installed")
	c.must(old.KillPostmaster())
	leader := c.awaitNewLeader(old)
	eventually(c.t, "the callback runs", func() (bool, string) {
		raw, err := os.ReadFile(callbackLog)
		return strings.Contains(string(raw), "on_role_change demoted "+c.Scope+"\n"), fmt.Sprint(string(raw), err)
	})
	c.must(os.Truncate(old.DataDir+"/postgresql.auto.conf", 0))
	c.setTags(old, nil)
	if now := c.awaitHealthy(); now != leader {
		c.t.Errorf("%s leads, %s did", now.Name, leader.Name)
	}
}
