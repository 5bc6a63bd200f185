//go:build linux

package e2e

import (
	"fmt"
	"net/http"
	"os"
	"strings"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
)

// recovering is what becomes of a leader whose server crashes and does not come back at once, as
// chapters of TestLifeCycle.
var recovering = []chapter{
	{"no time for a restart in place", takesOverAtOnce},
	{"a server that does not start", takesOverFromABrokenServer},
}

// takesOverAtOnce: with primary_start_timeout 0 a standby leads after a crash. Patroni's older name
// of the setting does the same.
func takesOverAtOnce(c *cluster) {
	old := c.healthy()
	c.patch(old, map[string]any{"master_start_timeout": 0})
	_, config, err := old.REST(c.t.Context(), http.MethodGet, "/config", nil)
	if err != nil || !strings.Contains(config, `"master_start_timeout":0`) {
		c.t.Errorf("GET /config does not have what was set: %s, %v", config, err)
	}
	c.replicated(old, "before_the_crash")
	c.must(old.KillPostmaster())
	leader := c.newLeader(old)
	c.patch(leader, map[string]any{"master_start_timeout": nil})
	if now := c.healthy(); now != leader {
		c.t.Errorf("%s leads, %s did", now.Name, leader.Name)
	}
}

// takesOverFromABrokenServer: the crashed server has a setting with which it cannot start. A
// standby leads, and the user's command is told that this server was demoted.
func takesOverFromABrokenServer(c *cluster) {
	old := c.healthy()
	told, err := old.WriteFile("told", "")
	c.must(err)
	cfg, err := c.Config(c.Cluster, old)
	c.must(err)
	testcluster.Set(cfg, "postgresql.callbacks.on_role_change", `sh -c 'echo "$@" >> `+told+`' sh`)
	testcluster.Set(cfg, "postgresql.parameters.shared_preload_libraries", "not_installed")
	c.must(old.WriteConfig(cfg))
	c.must(old.Reload())
	c.becomes(old, "waits for a restart", pending)
	c.must(old.KillPostmaster())
	leader := c.newLeader(old)
	eventually(c.t, "the command is told", func() (bool, string) {
		raw, err := os.ReadFile(told)
		return strings.Contains(string(raw), "on_role_change demoted "+c.Scope+"\n"), fmt.Sprint(string(raw), err)
	})
	c.tag(old, nil)
	if now := c.healthy(); now != leader {
		c.t.Errorf("%s leads, %s did", now.Name, leader.Name)
	}
}
