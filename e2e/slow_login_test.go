//go:build linux

package e2e

import (
	"fmt"
	"net/http"
	"testing"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/tier"
	"github.com/tanist-ha/tanist/rest/restclient"
)

// A standby's first login is slow on a busy host, or with cold caches after a reboot. In these
// tests, pre_auth_delay takes effect with the next start of the server.

//evidence:c6 may-skip
func TestElectionWaitsForAFirstLogin(t *testing.T) {
	tier.NeedAll(t)
	t.Parallel()
	c := startCluster(t, testcluster.Options{Dynamic: map[string]any{"ttl": 30, "loop_wait": 10, "retry_timeout": 10}})
	old := c.awaitHealthy()
	ahead, behind := c.standbys(old)
	c.must(old.FreezeAgent()) // the DCS must not show that a standby is behind
	c.writeAndAwait(old, "on_both", ahead, behind)
	c.mustDo(behind.KillHost)
	c.writeAndAwait(old, "on_one", ahead)
	c.query(ahead, "alter system set pre_auth_delay = 14") // outlasts the wait for newcomers
	c.mustDo(old.KillHost)
	c.mustDo(ahead.KillHost)
	eventually(t, "all member keys expire", func() (bool, string) {
		for _, n := range c.Nodes {
			if kv, err := c.Store.Get(t.Context(), c.Key("members/"+n.Name)); err != nil || kv != nil {
				return false, fmt.Sprint(kv, err)
			}
		}
		return true, ""
	})

	c.must(ahead.Start())
	c.awaitStatus(ahead, "starts", func(s restclient.Status) bool { return s.State == "starting" })
	c.must(behind.Start())
	if leader := c.awaitNewLeader(old); leader != ahead {
		t.Fatalf("%s was promoted without the last commit, which %s has", leader.Name, ahead.Name)
	}
}

func TestSwitchoverWaitsForAFirstLogin(t *testing.T) {
	t.Parallel()
	c := startCluster(t, testcluster.Options{Nodes: 2, Dynamic: map[string]any{
		"ttl": 30, "loop_wait": 10, "retry_timeout": 10, "tanist": map[string]any{"handover_timeout": 15},
	}})
	first, second := c.roles()
	c.query(first, "alter system set pre_auth_delay = 1")
	for _, step := range [][2]*testcluster.Node{{first, second}, {second, first}} {
		body := map[string]string{"leader": step[0].Name, "candidate": step[1].Name}
		ctx, cancel := c.ctx()
		code, reply, err := step[0].RESTWithoutTimeout(ctx, http.MethodPost, "/switchover", body)
		cancel()
		if code != http.StatusOK {
			t.Fatalf("switchover %v: %d %s, %v", body, code, reply, err)
		}
	}
}
