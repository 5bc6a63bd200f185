//go:build linux

package e2e

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/tier"
	"github.com/tanist-ha/tanist/rest/restclient"
)

// A standby's first login and queries are slow on a busy host, or with cold caches after a reboot.
// In these tests, the delay begins with the next start of the server. In an election, its 14 s
// outlast the wait for newcomers.

//evidence:c6 may-skip
func TestElectionWaitsForAFirstLogin(t *testing.T) {
	tier.NeedAll(t)
	t.Parallel()
	electSlowStandby(t, func(c *cluster, _, standby *testcluster.Node) {
		c.query(standby, "alter system set pre_auth_delay = 14")
	})
}

//evidence:c6 may-skip
func TestElectionWaitsForAFirstQuery(t *testing.T) {
	tier.NeedAll(t)
	t.Parallel()
	standby := electSlowStandby(t, func(c *cluster, primary, standby *testcluster.Node) {
		c.query(primary, "alter function pg_is_wal_replay_paused() rename to is_replay_paused")
		c.query(primary, fmt.Sprintf(`create function pg_catalog.pg_is_wal_replay_paused() returns bool
			language sql as $$
				select pg_sleep_until(started + '14 s') from pg_postmaster_start_time() started
					where started > '%s' and current_setting('data_directory') = '%s';
				select is_replay_paused() $$`, c.query(standby, "select now()::text"), standby.DataDir))
	})
	if !strings.Contains(standby.Log(), "statement timeout") {
		t.Error("no query of the agent timed out: does it still call pg_is_wal_replay_paused?")
	}
}

// electSlowStandby restarts both standbys after a power cut of all hosts. It returns the one with
// the last commit, which must win the election although slowDown delays it.
func electSlowStandby(t *testing.T, slowDown func(c *cluster, primary, standby *testcluster.Node)) *testcluster.Node {
	c := startCluster(t, testcluster.Options{Dynamic: map[string]any{"ttl": 30, "loop_wait": 10, "retry_timeout": 10}})
	old := c.awaitHealthy()
	ahead, behind := c.standbys(old)
	slowDown(c, old, ahead)
	c.must(old.FreezeAgent()) // the DCS must not show that a standby is behind
	c.writeAndAwait(old, "on_both", ahead, behind)
	c.mustDo(behind.KillHost)
	c.writeAndAwait(old, "on_one", ahead)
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
	return ahead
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
