//go:build linux

package e2e

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/tanist-ha/tanist/internal/testing/causes"
	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/tier"
	"github.com/tanist-ha/tanist/postgres/pgtest"
)

// TestLifeCycle takes one cluster through the main use cases, on each major version.
//
//tier:core
func TestLifeCycle(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("starts agents, PostgreSQL and etcd: takes a while")
	}
	pgtest.RunAll(t, func(t *testing.T, binDir string) {
		c := startCluster(t, testcluster.Options{PGBin: binDir, Dynamic: patientTimeouts()})
		c.runPhases([]phase{
			{"bootstrap and replicate", bootstrapsAndReplicates},
			{"switchover", switchesOver},
			{"agent stopped in order", handsOver},
			{"a shadow follows", shadowsAgree},
			{"agent killed and started again", func(c *cluster) {
				// The new agent has one loop to take over the guard.
				c.patchConfig(c.awaitHealthy(), map[string]any{"loop_wait": 5})
				adoptsTheServer(c)
			}},
		})
		c.useTimeouts(shortTimeouts())
		c.runPhases([]phase{
			{"host lost, divergence, rewind", rewinds},
			{"second agent of one name", refusesDuplicateName},
		})
		c.useTimeouts(patientTimeouts())
		c.runPhases(operatorPhases)
		if tier.IsAll() {
			c.useTimeouts(shortTimeouts())
			c.runPhases(crashPhases)
		}
	})
}

// checkReplication checks that a row written on the leader arrives everywhere.
func (c *cluster) checkReplication(leader *testcluster.Node, table string) {
	c.t.Helper()
	c.writeAndAwait(leader, table, c.Nodes...)
}

// writeAndAwait writes a row on the leader, and waits until other members have it.
func (c *cluster) writeAndAwait(leader *testcluster.Node, table string, at ...*testcluster.Node) {
	c.t.Helper()
	c.query(leader, "create table "+table+" as select 42 as answer")
	for _, n := range at {
		c.awaitRow(n, table)
	}
}

// awaitRow waits until a member has the row of a table that was just made.
func (c *cluster) awaitRow(n *testcluster.Node, table string) {
	c.t.Helper()
	eventually(c.t, n.Name+" has the row", func() (bool, string) {
		ctx, cancel := c.ctx()
		defer cancel()
		rows, err := c.SQL(ctx, n, "select answer from "+table)
		if err != nil || len(rows) != 1 {
			return false, n.Name + ": " + strings.TrimSpace(errText(err))
		}
		return rows[0][0] == "42", rows[0][0]
	})
}

func errText(err error) string {
	if err == nil {
		return "no row"
	}
	return err.Error()
}

func bootstrapsAndReplicates(c *cluster) {
	leader := c.awaitHealthy()
	c.checkReplication(leader, "bootstrapped")
	table := c.ctl("list")
	for _, n := range c.Nodes {
		if !strings.Contains(table, n.Name) {
			c.t.Errorf("tanistctl list does not show %s:\n%s", n.Name, table)
		}
	}
	kv, err := c.Store.Get(c.t.Context(), c.Key("initialize"))
	if err != nil || kv == nil || kv.Value != c.query(leader, "select system_identifier from pg_control_system()") {
		c.t.Errorf("the key initialize is %v, %v; want the system identifier", kv, err)
	}
	for _, n := range c.Nodes {
		want := 200
		if n == leader {
			want = 503
		}
		if got := n.HealthStatus(c.t.Context(), "/replica"); got != want {
			c.t.Errorf("%s answers /replica with %d, want %d", n.Name, got, want)
		}
	}
}

func switchesOver(c *cluster) {
	old := c.awaitHealthy()
	l := c.startLedger(old)
	l.awaitProgress()
	candidate := c.standby(old)
	c.mustDo(func(ctx context.Context) error { return c.Switchover(ctx, old, candidate) })
	leader := c.awaitHealthy()
	if leader != candidate {
		c.t.Errorf("%s leads, the candidate was %s", leader.Name, candidate.Name)
	}
	l.awaitProgress()
	if missing := l.lost(leader); len(missing) > 0 {
		c.t.Errorf("lost %d acknowledged rows: %v", len(missing), missing)
	}
	c.t.Logf("longest time between two answers: %v", l.longestGap())
	c.checkReplication(leader, "switched")
	c.checkReportedCause("switchover", old, leader)
}

// checkReportedCause compares the cause that the store and the remaining members report with the
// table of causes.
func (c *cluster) checkReportedCause(fault string, hit, leader *testcluster.Node) {
	c.t.Helper()
	f, err := causes.Find(fault)
	c.must(err)
	ctx, cancel := c.ctx()
	defer cancel()
	_, err = f.Check(ctx, func(ctx context.Context, args ...string) (string, error) {
		out, _, err := c.Ctl(ctx, args...)
		return out, err
	}, hit.Name, leader.Name)
	if err != nil {
		c.t.Errorf("%s: %v", fault, err)
	}
}

// shadowsAgree runs shadow agents beside the leader and a standby until they agree with them, and
// stops them. A shadow must never have proposed a different action.
func shadowsAgree(c *cluster) {
	leader := c.awaitHealthy()
	for n, want := range map[*testcluster.Node]string{
		leader:            "the leader with the lock",
		c.standby(leader): "a secondary, and following a leader",
	} {
		script := fmt.Sprintf(`%s %s --shadow 2>shadow.log & until grep -qs '%s' shadow.log; do sleep 0.1; done; `+
			`kill $!; wait $!; echo "status $?"; cat shadow.log`,
			c.Programs.Tanist(), n.ConfigFile, want)
		ctx, cancel := c.ctx()
		out, _, err := c.Run(ctx, "sh", "-c", script)
		cancel()
		if err != nil || !strings.Contains(out, "status 0\n") || strings.Contains(out, "shadow: would ") {
			c.t.Errorf("the shadow of %s: %v\n%s", n.Name, err, out)
		}
	}
}

func adoptsTheServer(c *cluster) {
	leader := c.awaitHealthy()
	before, _ := leader.Postmaster()
	l := c.startLedger(leader)
	l.awaitProgress()
	c.mustDo(leader.KillAgent)
	l.awaitProgress()
	c.must(leader.Start())
	if after := c.awaitHealthy(); after != leader {
		c.t.Errorf("%s leads, %s did", after.Name, leader.Name)
	}
	l.awaitProgress()
	if pid, ok := leader.Postmaster(); !ok || pid != before {
		c.t.Errorf("the postmaster was %d and is %d, %v: it was not adopted", before, pid, ok)
	}
	if missing := l.lost(leader); len(missing) > 0 {
		c.t.Errorf("lost %d acknowledged rows: %v", len(missing), missing)
	}
	if len(l.Fails) > 0 {
		c.t.Errorf("a client saw errors: %v", l.Fails)
	}
	c.t.Logf("longest time between two answers: %v", l.longestGap())
}

func handsOver(c *cluster) {
	old := c.awaitHealthy()
	l := c.startLedger(old)
	l.awaitProgress()
	c.must(old.Terminate())
	c.mustDo(func(ctx context.Context) error {
		code, err := old.Exit(ctx)
		if code != 0 {
			c.t.Errorf("an agent that is stopped in order exits with %d", code)
		}
		return err
	})
	if _, up := old.Postmaster(); up {
		c.t.Error("the agent has ended and its server runs")
	}
	leader := c.awaitNewLeader(old)
	c.checkReportedCause("leader-stopped", old, leader)
	l.awaitProgress()
	if missing := l.lost(leader); len(missing) > 0 {
		c.t.Errorf("lost %d acknowledged rows: %v", len(missing), missing)
	}
	c.t.Logf("longest time between two answers: %v", l.longestGap())
	c.must(old.Start())
	c.awaitHealthy()
}

// rewinds loses the leader's host together with a commit that no standby has, and brings the host
// back.
func rewinds(c *cluster) {
	old := c.awaitHealthy()
	c.checkReplication(old, "before_the_loss")
	c.query(old, "checkpoint")
	if n, err := old.FreezeBackends("walsender"); n != 2 || err != nil {
		c.t.Fatalf("%d WAL senders are frozen, want 2: %v", n, err)
	}
	c.query(old, "create table diverged as select 1")
	c.mustDo(old.KillHost)
	if left := old.Processes(); len(left) > 0 {
		c.t.Fatalf("processes of the lost host live: %v", left)
	}
	leader := c.awaitNewLeader(old)
	c.checkReportedCause("leader-all-killed", old, leader)
	c.checkReplicationWithout(leader, old)
	inode := inodeOf(c.t, filepath.Join(old.DataDir, "PG_VERSION"))
	c.must(old.Start())
	if now := c.awaitHealthy(); now != leader {
		c.t.Errorf("%s leads, %s did: the returning host took over", now.Name, leader.Name)
	}
	const isRewound = "select to_regclass('diverged') is null and to_regclass('after_the_loss') is not null"
	if c.query(old, isRewound) != "true" {
		c.t.Error("the returning server has rows of its own past, or lacks those of the new leader")
	}
	if inodeOf(c.t, filepath.Join(old.DataDir, "PG_VERSION")) != inode {
		c.t.Error("the data directory was cloned again, not rewound")
	}
}

// checkReplicationWithout checks replication while a host is down.
func (c *cluster) checkReplicationWithout(leader, down *testcluster.Node) {
	c.t.Helper()
	nodes := c.Nodes
	defer func() { c.Nodes = nodes }()
	c.Nodes = nil
	for _, n := range nodes {
		if n != down {
			c.Nodes = append(c.Nodes, n)
		}
	}
	c.checkReplication(leader, "after_the_loss")
}

func inodeOf(t testing.TB, path string) uint64 {
	t.Helper()
	info, err := os.Stat(path)
	if err != nil {
		t.Fatal(err)
	}
	return info.Sys().(*syscall.Stat_t).Ino
}

func refusesDuplicateName(c *cluster) {
	leader := c.awaitHealthy()
	twin, err := c.AddNode(c.Nodes[0].Name)
	c.must(err)
	defer func() { c.Cluster.Nodes = c.Cluster.Nodes[:3] }()
	c.must(twin.Start())
	c.mustDo(func(ctx context.Context) error {
		code, err := twin.Exit(ctx)
		if code == 0 {
			c.t.Error("the second agent of one name exits with 0")
		}
		return err
	})
	if log := twin.Log(); !strings.Contains(log, twin.Name) || !strings.Contains(log, "name") {
		c.t.Errorf("it does not say why:\n%s", log)
	}
	if now, err := c.Leader(c.t.Context()); err != nil || now != leader {
		c.t.Errorf("the leader was disturbed: %v, %v", now, err)
	}
}
