//go:build linux

package e2e

import (
	"context"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/postgres/pgtest"
)

// TestSynchronous takes hosts away from a cluster that asks for synchronous replication, while a
// client writes: no acknowledged row is missing afterwards.
//
//evidence:c17
func TestSynchronous(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("starts agents, PostgreSQL and etcd: takes a while")
	}
	pgtest.RunAll(t, func(t *testing.T, binDir string) {
		dynamic := patientTimeouts()
		dynamic["synchronous_mode"] = true
		c := startCluster(t, testcluster.Options{PGBin: binDir, Dynamic: dynamic})
		c.runPhases(synchronousPhases)
		c.useTimeouts(shortTimeouts())
		c.runPhases(synchronousLosses)
	})
}

var synchronousPhases = []phase{
	{"a standby is synchronous", becomesSynchronous},
	{"priorities", followsPriorities},
	{"two synchronous standbys", waitsForTwo},
	{"a standby stops replaying", replacesSlowReplayer},
	{"a lowered synchronous_commit", reportsEarlyCommits},
	{"a subscription that does not wait", reportsEarlySubscription},
	{"names altered by hand", resetsAlteredNames},
	{"the synchronous standby stalls", replacesStalledStandby},
	{"the synchronous standby is lost", losesSyncStandby},
	{"the leader's server crashes", hidesUnreplicatedRow},
	{"a backend crashes, and no standby catches up", handsOverWhileClosed},
	{"the synchronous standby is paused", pausesOneMember},
}

// synchronousLosses mostly wait for a leader key to expire.
var synchronousLosses = []phase{
	{"the leader is lost", failoverLosesNothing},
	{"switchover to the synchronous standby", func(c *cluster) {
		old, candidate := c.awaitHealthy(), c.syncStandby()
		c.mustDo(func(ctx context.Context) error { return c.Switchover(ctx, old, candidate) })
		if now := c.awaitHealthy(); now != candidate {
			c.t.Errorf("%s leads, the candidate was %s", now.Name, candidate.Name)
		}
	}},
	{"strict mode", failsOverInStrictMode},
	{"the leader is lost in maintenance mode", leadsAfterMaintenance},
	{"no standby is left", servesAlone},
	{"quorum mode", votesInQuorum},
	{"asynchronous again", func(c *cluster) {
		c.patchConfig(c.awaitHealthy(), map[string]any{"synchronous_mode": nil})
		c.awaitSyncKey("gone", func(v string) bool { return v == "" })
		c.awaitSyncNames(c.awaitHealthy(), "")
	}},
}

// awaitSyncKey waits until the value of /sync satisfies ok.
func (c *cluster) awaitSyncKey(what string, ok func(value string) bool) {
	c.t.Helper()
	eventually(c.t, "/sync: "+what, func() (bool, string) {
		kv, err := c.Store.Get(c.t.Context(), c.Key("sync"))
		value := ""
		if kv != nil {
			value = kv.Value
		}
		return err == nil && ok(value), value
	})
}

// syncStandby is the node that /sync names beside the leader.
func (c *cluster) syncStandby() *testcluster.Node {
	c.t.Helper()
	var found *testcluster.Node
	c.awaitSyncKey("a standby", func(v string) bool {
		for _, n := range c.Nodes {
			if strings.Contains(v, `"sync_standby":"`+n.Name+`"`) {
				found = n
			}
		}
		return found != nil
	})
	return found
}

func becomesSynchronous(c *cluster) {
	leader := c.awaitHealthy()
	standby := c.syncStandby()
	got := c.query(leader, "select application_name from pg_stat_replication where sync_state = 'sync'")
	if got != standby.Name {
		c.t.Errorf("the server waits for %q, and /sync names %s", got, standby.Name)
	}
	if table := c.ctl("list"); !strings.Contains(table, "Sync Standby") {
		c.t.Errorf("list shows no synchronous standby:\n%s", table)
	}
	c.awaitHealthCheck(standby, "/sync", http.StatusOK)
}

// replacesStalledStandby freezes a WAL receiver. Its sender stays, as behind a cut link.
func replacesStalledStandby(c *cluster) {
	leader, standby := c.awaitHealthy(), c.syncStandby()
	c.t.Cleanup(func() { standby.ThawBackends("walreceiver") })
	if found, err := standby.FreezeBackends("walreceiver"); found != 1 || err != nil {
		c.t.Fatalf("froze %d receivers of %s: %v", found, standby.Name, err)
	}
	c.query(leader, "create table public.stalled (n int)")
	if other := c.syncStandby(); other == standby {
		c.t.Errorf("a commit was acknowledged while /sync names %s, which lacks it", other.Name)
	}
	if got := c.query(leader, "select count(*) from pg_stat_replication where state = 'streaming'"); got != "2" {
		c.t.Errorf("%s standbys stream: the commit has waited for wal_sender_timeout", got)
	}
	c.awaitCtlOutput(standby.Name+" stopped acknowledging WAL", "list")
}

func losesSyncStandby(c *cluster) {
	leader := c.awaitHealthy()
	standby := c.syncStandby()
	l := c.startLedger(leader)
	l.awaitProgress()
	c.mustDo(standby.KillHost)
	l.awaitProgress()
	if other := c.syncStandby(); other == standby {
		c.t.Errorf("%s is still synchronous", other.Name)
	}
	c.t.Logf("longest time between two answers: %v", l.longestGap())
	c.must(standby.Start())
	c.awaitHealthy()
	c.awaitHealthCheck(standby, "/async", http.StatusOK)
}

// startUnconfirmedCommit freezes the WAL receivers, and leaves a commit to a new table waiting for
// them. It returns the backend of that commit.
func (c *cluster) startUnconfirmedCommit(leader *testcluster.Node, table string) (pid int, thaw func()) {
	c.query(leader, "create table "+table+" (n int)")
	a, b := c.standbys(leader)
	thaw = func() { a.ThawBackends("walreceiver"); b.ThawBackends("walreceiver") }
	c.t.Cleanup(thaw)
	for _, n := range []*testcluster.Node{a, b} {
		if found, err := n.FreezeBackends("walreceiver"); found != 1 || err != nil {
			c.t.Fatalf("froze %d receivers of %s: %v", found, n.Name, err)
		}
	}
	// This commit waits until the server stops.
	go func() { _, _ = c.SQL(c.t.Context(), leader, "insert into "+table+" values (1)") }()
	eventually(c.t, "the commit waits for a standby", func() (bool, string) {
		got := c.query(leader, "select coalesce(max(pid), 0) from pg_stat_activity where wait_event = 'SyncRep'")
		pid, _ = strconv.Atoi(got)
		return pid > 0, got
	})
	return pid, thaw
}

// handsOverWhileClosed kills a backend whose commit no standby has. The server comes back closed to
// clients, and hands over to its standby.
func handsOverWhileClosed(c *cluster) {
	old, standby := c.awaitHealthy(), c.syncStandby()
	c.patchConfig(old, map[string]any{"tanist": map[string]any{"catch_up_timeout": 1}})
	pid, thaw := c.startUnconfirmedCommit(old, "public.unshared")
	c.must(syscall.Kill(pid, syscall.SIGKILL))
	eventually(c.t, "the closed server is stopped", func() (bool, string) {
		rows, err := c.SQL(c.t.Context(), old, "select n from public.unshared where not pg_is_in_recovery()")
		if len(rows) > 0 {
			c.t.Fatalf("a client read %v, which no standby has", rows)
		}
		return strings.Contains(old.Log(), "so that "+standby.Name+" can take over"), fmt.Sprint(err)
	})
	thaw()
	if now := c.awaitNewLeader(old); now != standby {
		c.t.Errorf("%s leads, the synchronous standby was %s", now.Name, standby.Name)
	}
	c.patchConfig(c.awaitHealthy(), map[string]any{"tanist": map[string]any{"catch_up_timeout": nil}})
}

// pausesOneMember stops the server of a paused member by hand. It stays down, and commits continue.
func pausesOneMember(c *cluster) {
	leader, paused := c.awaitHealthy(), c.syncStandby()
	eventually(c.t, "the member is paused", func() (bool, string) {
		out, code, err := c.Ctl(c.t.Context(), "pause", "--member", paused.Name)
		return err == nil && code == 0, out
	})
	c.awaitHealthCheck(paused, "/replica", http.StatusServiceUnavailable)
	c.must(paused.SignalServer(syscall.SIGINT))
	c.mustDo(func(ctx context.Context) error { return paused.WaitLog(ctx, "its server stays down") })
	c.query(leader, "create table public.meanwhile (n int)")
	if _, runs := paused.Postmaster(); runs || c.syncStandby() == paused {
		c.t.Errorf("%s is paused, but runs (%v) or is synchronous", paused.Name, runs)
	}
	c.ctl("resume", "--member", paused.Name)
	c.awaitHealthy()
	c.awaitHealthCheck(paused, "/replica", http.StatusOK)
}

// hidesUnreplicatedRow crashes the leader's server while it has a row that no standby has. No
// client may read that row before a standby has it.
func hidesUnreplicatedRow(c *cluster) {
	leader := c.awaitHealthy()
	c.syncStandby()
	_, thaw := c.startUnconfirmedCommit(leader, "public.unsafe")
	ctx, cancel := c.ctx()
	defer cancel()
	c.must(leader.KillPostmaster())
	c.must(leader.WaitLog(ctx, "until the synchronous standbys have all its WAL"))
	if rows, err := c.SQL(ctx, leader, "select n from public.unsafe"); err == nil {
		c.t.Errorf("a client was let in, and read %v, which no standby has", rows)
	}
	thaw()
	eventually(c.t, "clients are let in", func() (bool, string) {
		rows, err := c.SQL(ctx, leader, "select n from public.unsafe")
		return len(rows) == 1, fmt.Sprint(rows, err)
	})
	if now := c.awaitHealthy(); now != leader {
		c.t.Errorf("%s leads, it was %s", now.Name, leader.Name)
	}
}

// failoverLosesNothing loses the leader's host.
func failoverLosesNothing(c *cluster) {
	old := c.awaitHealthy()
	l := c.startLedger(old)
	l.awaitProgress()
	c.mustDo(func(ctx context.Context) error { return old.KillHost(ctx) })
	leader := c.awaitNewLeader(old)
	l.awaitProgress()
	if missing := l.lost(leader); len(missing) > 0 {
		c.t.Errorf("lost %d acknowledged rows: %v", len(missing), missing)
	}
	c.t.Logf("longest time between two answers: %v; %s leads", l.longestGap(), leader.Name)
	c.must(old.Start())
	c.awaitHealthy()
}
