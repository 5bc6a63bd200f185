//go:build linux

package e2e

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/internal/testing/privilege"
	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/tier"
	"github.com/tanist-ha/tanist/postgres/pgtest"
)

// In these tests a fault is never mended, and the rest of the cluster has to work beside it.

// shortTimeoutsWith is shortTimeouts with these modes switched on.
func shortTimeoutsWith(modes ...string) map[string]any {
	dynamic := shortTimeouts()
	for _, mode := range modes {
		dynamic[mode] = true
	}
	return dynamic
}

// TestStandbyOfAFailsafeLeader restarts the synchronous standby of a leader whose key has expired.
//
//evidence:c13 may-skip
func TestStandbyOfAFailsafeLeader(t *testing.T) {
	tier.NeedAll(t)
	t.Parallel()
	dynamic := shortTimeoutsWith("failsafe_mode", "synchronous_mode")
	dynamic["ttl"] = 10 // for a busy machine
	s := startFaultCluster(t, testcluster.Options{Nodes: 2, Dynamic: dynamic}).startRun(t)
	s.syncStandby()
	s.awaitFailsafeList()
	pid, _ := s.leader.Postmaster()
	reconnect := s.cutOffStore(s.leader)
	s.awaitLeaderKeyExpiry()
	// Until the standby has noticed that, follow.start would restart its server.
	s.mustDo(func(ctx context.Context) error { return s.other.WaitLog(ctx, "rule=vacant.promised") })

	s.must(s.other.KillPostmaster())
	s.mustDo(func(ctx context.Context) error { return s.other.WaitLog(ctx, "rule=vacant.accepted") })
	s.query(s.leader, "create table acknowledged as select 1")
	s.checkUndisturbed(pid)
	reconnect()
	s.recoverAndCheck()
}

// TestPreferredStandbyWithoutTheStore leaves the store to the standby with the lower priority.
//
//evidence:c12 may-skip
func TestPreferredStandbyWithoutTheStore(t *testing.T) {
	tier.NeedAll(t)
	t.Parallel()
	f := startFaultCluster(t, testcluster.Options{})
	s := f.startRun(t)
	cfg, err := f.config(s.Cluster, s.other)
	s.must(err)
	testcluster.Set(cfg, "tags.failover_priority", 2)
	s.must(s.other.WriteConfig(cfg))
	s.must(s.other.Reload())
	s.awaitCtlOutput("failover_priority", "list")

	s.cutOffStore(s.leader)
	// Its key has to outlive the leader's, or the third member would not ask it.
	s.wait(ttl / 2)
	s.cutOffStore(s.other)
	if next := s.awaitNewLeader(s.leader); next == s.other {
		t.Errorf("%s leads without the store", next.Name)
	}
}

// TestLeaderAndVoterStopTogether leaves a standby that has all WAL, and is not in /sync.
//
//evidence:c12 may-skip
func TestLeaderAndVoterStopTogether(t *testing.T) {
	tier.NeedAll(t)
	t.Parallel()
	c := startCluster(t, testcluster.Options{Dynamic: shortTimeoutsWith("synchronous_mode")})
	leader, voter := c.awaitHealthy(), c.syncStandby()
	c.query(leader, "create table kept as select 1")
	c.must(leader.Terminate())
	c.must(voter.Terminate())
	if next := c.awaitNewLeader(leader); next == voter || c.query(next, "table kept") != "1" {
		t.Errorf("%s leads, and is shutting down or lacks the row", next.Name)
	}
}

// TestLeaderReturnsAfterAFailedPromotion: the standby has rewritten /sync, and its server has died
// on a full disk before it took a write. It cannot stream from the former leader either.
//
//evidence:c12 may-skip
func TestLeaderReturnsAfterAFailedPromotion(t *testing.T) {
	tier.NeedAll(t)
	privilege.NeedMounts(t)
	t.Parallel()
	c := startCluster(t, testcluster.Options{Nodes: 1, Dynamic: shortTimeoutsWith("synchronous_mode")})
	old := c.awaitHealthy()
	n, dir := c.joinOnSmallDisk(200)
	c.syncStandby()
	c.query(old, "create table kept as select 1")

	spare := filepath.Join(dir, "spare") // room for small files, and none for a WAL segment
	c.must(os.WriteFile(spare, make([]byte, 4<<20), 0o600))
	fillDisk(t, filepath.Join(dir, "filler"))
	c.must(os.Remove(spare))
	c.mustDo(old.KillHost)
	c.mustDo(func(ctx context.Context) error { return n.WaitLog(ctx, "the promotion failed three times") })
	c.must(old.Start())
	if next := c.awaitNewLeader(n); c.query(next, "table kept") != "1" {
		t.Error("the row is lost")
	}
	c.query(old, "insert into kept values (2)")
}

// TestCutOffLeaderAdmitsNoConsumer: in recovery its failover slot would wait for no standby. It
// opens again as the standby of the next leader.
//
//evidence:consumers may-skip
func TestCutOffLeaderAdmitsNoConsumer(t *testing.T) {
	tier.NeedAll(t)
	t.Parallel()
	pgtest.RunAll(t, func(t *testing.T, binDir string) {
		dynamic := shortTimeoutsWith("synchronous_mode")
		dynamic["postgresql"] = map[string]any{
			"use_pg_rewind": true,
			"parameters":    map[string]any{"wal_level": "logical", "wal_log_hints": "on"},
		}
		s := startFaultCluster(t, testcluster.Options{PGBin: binDir, Nodes: 2, Dynamic: dynamic}).startRun(t)
		s.syncStandby()
		hasFailoverSlot := pgtest.Major(t, binDir) >= 17
		if hasFailoverSlot {
			s.query(s.leader, "select pg_create_logical_replication_slot('cdc', 'pgoutput', failover => true)::text")
		}
		reconnect := s.cutOffStore(s.leader)
		s.awaitNewLeader(s.leader)
		eventually(t, "the former leader runs as a standby", func() (bool, string) {
			_, body, err := s.leader.REST(t.Context(), "GET", "/patroni", nil)
			return err == nil && strings.Contains(body, `"replayed_location"`), body
		})
		if _, err := s.SQL(t.Context(), s.leader, "select 1"); (err != nil) != hasFailoverSlot {
			t.Errorf("with a failover slot: %t; a login: %v", hasFailoverSlot, err)
		}
		reconnect()
		s.recoverAndCheck()
		s.query(s.leader, "select 1")
	})
}
