//go:build linux

package e2e

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/faultproxy"
	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/tier"
)

func startHandoverCluster(t *testing.T, o testcluster.Options) *cluster {
	t.Helper()
	tier.NeedAll(t)
	return startCluster(t, o)
}

// checkLosslessSwitchover switches over under a writing client, which must lose nothing.
func (c *cluster) checkLosslessSwitchover(from, to *testcluster.Node) {
	c.t.Helper()
	rows := c.startLedger(from)
	rows.awaitProgress()
	c.ctl("switchover", c.Scope, "--leader", from.Name, "--candidate", to.Name, "--force")
	if got := c.query(to, "select pg_is_in_recovery()::text"); got != "false" {
		c.t.Errorf("the switchover was reported, and %s is in recovery", to.Name)
	}
	rows.awaitProgress()
	if lost := rows.lost(to); len(lost) > 0 {
		c.t.Errorf("rows were lost: %v", lost)
	}
	c.t.Logf("from %s to %s: %v without writes", from.Name, to.Name, rows.longestGap())
}

// A standby that reads nothing has a full socket, and its WAL sender holds up the last checkpoint.
//
//evidence:c15 may-skip
func TestSetupSwitchoverBesideSilentStandby(t *testing.T) {
	c := startHandoverCluster(t, testcluster.Options{})
	leader := c.awaitHealthy()
	candidate := c.standby(leader)
	for _, n := range c.Nodes {
		if n != leader && n != candidate {
			_, err := n.FreezeBackends("walreceiver")
			c.must(err)
			defer n.ThawBackends("walreceiver")
		}
	}
	end := c.query(leader, "select pg_logical_emit_message(true, '', repeat('x', 30 << 20))::text")
	eventually(t, "the candidate has the WAL", func() (bool, string) {
		return c.query(candidate, "select (pg_last_wal_receive_lsn() >= '"+end+"')::text") == "true", end
	})
	c.checkLosslessSwitchover(leader, candidate)
	if n := strings.Count(leader.Log(), "disconnecting a replication client"); n != 1 {
		t.Errorf("%d clients were disconnected, want the silent one", n)
	}
}

// With an archive, the padding of the last segment takes longer than handover_timeout at 1 MB/s.
//
//evidence:c15 may-skip
func TestSetupSwitchoverOverSlowLink(t *testing.T) {
	var links []*faultproxy.Proxy
	configs := map[*testcluster.Node]map[string]any{}
	behindProxy := func(c *testcluster.Cluster, n *testcluster.Node) (map[string]any, error) {
		cfg, err := testcluster.BaseConfig(c, n)
		if err != nil {
			return nil, err
		}
		link, err := faultproxy.Listen(n.PGAddress())
		if err != nil {
			return nil, err
		}
		t.Cleanup(func() { _ = link.Close() })
		links, configs[n] = append(links, link), cfg
		testcluster.Set(cfg, "postgresql.connect_address", link.Addr())
		testcluster.Set(cfg, "postgresql.parameters.archive_mode", "on")
		testcluster.Set(cfg, "postgresql.parameters.archive_command", "true")
		return cfg, nil
	}
	c := startHandoverCluster(t, testcluster.Options{Nodes: 2, Config: behindProxy})
	first := c.awaitHealthy()
	second := c.standby(first)
	slow := func(leader *testcluster.Node) {
		c.query(leader, "select pg_switch_wal()")
		eventually(t, "the standby has the new segment", func() (bool, string) {
			behind := c.query(leader,
				"select coalesce(max(pg_current_wal_lsn() - flush_lsn), -1)::text from pg_stat_replication")
			return behind == "0", behind
		})
		for _, link := range links {
			link.SetDelay(30 * time.Millisecond) // for each 32 kB
		}
	}
	slow(first)
	c.checkLosslessSwitchover(first, second)
	if !strings.Contains(first.Log(), "filled the last WAL segment") {
		t.Error("all of the padding travelled during the outage")
	}

	// The second member switches the segment in the last moment: the hand-over has to wait.
	for _, link := range links {
		link.SetDelay(0)
	}
	c.awaitHealthy()
	cfg := configs[second]
	sql := "select pg_logical_emit_message(true, 'a', 'b'), pg_switch_wal(), pg_logical_emit_message(true, 'a', 'b')"
	testcluster.Set(cfg, "postgresql.before_stop",
		fmt.Sprintf(`%s/psql -X -h %s -p %d -U postgres -c "%s"`, c.PGBin, second.Host, second.PGPort, sql))
	c.must(second.WriteConfig(cfg))
	c.must(second.Reload())
	slow(second)
	c.checkLosslessSwitchover(second, first)
}

func TestSetupSwitchoverToAsynchronousStandby(t *testing.T) {
	c := startHandoverCluster(t, testcluster.Options{Dynamic: map[string]any{"synchronous_mode": true}})
	leader := c.awaitHealthy()
	var name string
	eventually(t, "one standby is synchronous", func() (bool, string) {
		name = c.query(leader, "select coalesce(string_agg(application_name, ','), '') "+
			"from pg_stat_replication where sync_state = 'async'")
		return name != "" && !strings.Contains(name, ","), name
	})
	for _, n := range c.Nodes {
		if n.Name == name {
			c.checkLosslessSwitchover(leader, n)
		}
	}
}

// Clients would wait for the whole replay after the stop.
//
//evidence:c15 may-skip
func TestSetupSwitchoverWaitsForReplay(t *testing.T) {
	c := startHandoverCluster(t, testcluster.Options{Nodes: 2})
	leader := c.awaitHealthy()
	candidate := c.standby(leader)
	c.query(candidate, "select pg_wal_replay_pause()::text")
	end := c.query(leader, "select pg_logical_emit_message(true, '', repeat('x', 40 << 20))::text")
	eventually(t, "the candidate has the WAL", func() (bool, string) {
		return c.query(candidate, "select (pg_last_wal_receive_lsn() >= '"+end+"')::text") == "true", end
	})
	c.ctl("switchover", c.Scope, "--candidate", candidate.Name, "--force",
		"--scheduled", time.Now().Add(5*time.Second).Format(time.RFC3339))
	eventually(t, "the leader waits", func() (bool, string) {
		return strings.Contains(leader.Log(), "MB of WAL to replay"), leader.Log()
	})
	if strings.Contains(leader.Log(), "switchover: demote") {
		t.Error("the leader was stopped for a candidate that does not replay")
	}
	c.query(candidate, "select pg_wal_replay_resume()::text")
	eventually(t, "the candidate leads", func() (bool, string) {
		return c.query(candidate, "select pg_is_in_recovery()::text") == "false", leader.Log()
	})
}

// The table is only read, so the replay does not bring it into the candidate's cache.
//
//evidence:c15 may-skip
func TestSetupHandoverWarmsTheCache(t *testing.T) {
	c := startHandoverCluster(t, testcluster.Options{})
	leader := c.awaitHealthy()
	const cached = `select count(*)::text from pg_buffercache where relfilenode = pg_relation_filenode('hot')
		and relforknumber = 0 and relblocknumber < 300`
	for _, sql := range []string{
		"create extension pg_buffercache", "create extension pg_prewarm",
		"create table hot with (fillfactor = 10) as select g, repeat('x', 500) from generate_series(1, 300) g",
	} {
		c.query(leader, sql)
	}
	for _, how := range []string{"switchover", "stop"} {
		for _, n := range c.Nodes {
			if n != leader {
				c.ctl("restart", c.Scope, n.Name, "--force") // it empties the cache
			}
		}
		c.awaitHealthy()
		c.query(leader, "select count(*)::text from hot")
		if how == "stop" {
			c.must(leader.Stop(t.Context()))
		} else {
			c.ctl("switchover", c.Scope, "--force")
		}
		former := leader
		eventually(t, "another member leads", func() (bool, string) {
			for _, n := range c.Nodes {
				if n != former && c.query(n, "select pg_is_in_recovery()::text") == "false" {
					leader = n
				}
			}
			return leader != former, former.Log()
		})
		if !strings.Contains(former.Log(), "cache is warmed") || c.query(leader, cached) != "300" {
			t.Errorf("%s: %s has %s of 300 pages:\n%s", how, leader.Name, c.query(leader, cached), former.Log())
		}
		if how == "switchover" {
			c.awaitHealthy()
		}
	}
}
