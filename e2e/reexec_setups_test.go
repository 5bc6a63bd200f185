//go:build linux

package e2e

import (
	"context"
	"fmt"
	"net/http"
	"os/exec"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/tier"
)

// TestSetupReexecStores moves all agents on each other kind of store, and on an embedded etcd that
// has no majority meanwhile.
func TestSetupReexecStores(t *testing.T) {
	tier.NeedAll(t)
	for name, o := range map[string]testcluster.Options{
		"etcd":                 {Kind: testcluster.EtcdStore, Nodes: 2},
		"consul":               {Kind: testcluster.ConsulStore, Nodes: 2},
		"zookeeper":            {Kind: testcluster.ZooKeeperStore, Nodes: 2},
		"embedded etcd of one": {Kind: testcluster.EmbedEtcdStore, Nodes: 1},
		"embedded etcd of two": {Kind: testcluster.EmbedEtcdStore, Nodes: 2},
	} {
		t.Run(name, func(t *testing.T) {
			o.Dynamic = reexecSettings()
			c := startCluster(t, o)
			run := c.watchServers(c.awaitHealthy())
			c.installEverywhere()
			c.reexec(o.Nodes)
			run.checkUndisturbed()
		})
	}
}

// TestSetupReexecRefusals tries the refusals that come after a wait, and a move in maintenance
// mode. No commit fails meanwhile.
func TestSetupReexecRefusals(t *testing.T) {
	tier.NeedAll(t)
	f := startFaultCluster(t, testcluster.Options{Nodes: 2, Dynamic: reexecSettings()})
	leader := f.awaitHealthy()
	standby := f.standby(leader)
	f.installEverywhere()

	f.addStopHold(standby)
	held, release := f.hold(standby, "stop", 0)
	restarted := make(chan error, 1)
	go func() {
		_, _, err := standby.RESTWithoutTimeout(t.Context(), http.MethodPost, "/restart", nil)
		restarted <- err
	}()
	held()
	f.checkReexecRefused(standby, "the task ", "the operation restart")
	release()
	f.must(<-restarted)
	f.awaitHealthy()

	run := f.watchServers(leader)
	f.must(f.Store.Freeze())
	f.checkReexecRefused(leader, "does not answer")
	f.must(f.Store.Thaw())
	f.awaitHealthy()

	// A program that needs this long for its start would not take over in time.
	f.installScript(leader, "sleep 12; echo 'ready: 9.9.9'")
	f.checkReexecRefused(leader, "too little of the leader lease is left")
	f.must(leader.Install(f.Programs))

	f.ctl("restart", f.Scope, leader.Name, "--scheduled", "2099-01-01T00:00:00Z", "--force")
	f.checkReexecRefused(leader, "a restart is scheduled")
	f.ctl("flush", f.Scope, "restart", "--force")
	f.reexec(2)
	run.checkUndisturbed()

	f.ctl("pause", "--wait")
	eventually(t, "the guard is dismissed", func() (bool, string) { return len(leader.Guards()) == 0, "it is armed" })
	run = f.watchServers(leader)
	f.installEverywhere()
	f.reexec(2)
	f.ctl("resume", "--wait")
	run.checkUndisturbed()
}

// addStopHold adds the point "stop" to a node. An agent also passes "control" when it merely
// observes its server, so that point does not show that a restart has begun.
func (f *faultCluster) addStopHold(n *testcluster.Node) {
	f.t.Helper()
	cfg, err := f.config(f.Cluster, n)
	f.must(err)
	script, err := writeHoldScript(f.Cluster, n, "stop", "")
	f.must(err)
	testcluster.Set(cfg, "postgresql.before_stop", script)
	f.must(n.WriteConfig(cfg))
	f.ctl("reload", f.Scope, n.Name, "--force")
}

// checkReexecRefused checks that the agent refuses for one of the reasons.
func (c *cluster) checkReexecRefused(n *testcluster.Node, reasons ...string) {
	c.t.Helper()
	ctx, cancel := c.ctx()
	defer cancel()
	code, reply, err := n.RESTWithoutTimeout(ctx, http.MethodPost, "/reexec", nil)
	for _, why := range reasons {
		if code == http.StatusServiceUnavailable && strings.Contains(reply, why) {
			c.t.Logf("%s refuses: %s", n.Name, reply)
			return
		}
	}
	c.t.Errorf("POST /reexec: %d %s, %v; want a refusal with %q", code, reply, err, reasons)
}

// An agent stays while the embedded etcd needs it in place of a member that is down.
func TestSetupReexecEtcdMajority(t *testing.T) {
	tier.NeedAll(t)
	c := startCluster(t, testcluster.Options{Kind: testcluster.EmbedEtcdStore, Dynamic: reexecSettings()})
	leader := c.awaitHealthy()
	down := c.standby(leader)
	c.mustDo(down.Stop)
	c.must(leader.Install(c.Programs))
	c.checkCtlFails("would lose its majority (hint: first bring back "+down.Name, "reexec", "-r", "leader", "--force")
}

// The first process of a container ends with its agent, and the kernel then kills the server. Here
// it has a process namespace of its own, and survives two moves.
func TestSetupReexecFirstProcess(t *testing.T) {
	tier.NeedAll(t)
	c := newCluster(t, testcluster.Options{Nodes: 1, Dynamic: reexecSettings()})
	n := c.Nodes[0]
	unshare, err := exec.LookPath("unshare")
	c.must(err)
	container := []string{unshare, "--map-current-user", "--pid", "--fork", "--mount-proc"}
	if out, code, err := c.Run(t.Context(), append(container, "true")...); err != nil || code != 0 {
		t.Skipf("this machine allows no user namespaces: %s %v", out, err)
	}
	c.installEverywhere()
	_, exited, err := c.Spawn("container", append(container, n.Program(), n.ConfigFile)...)
	c.must(err)
	c.mustDo(func(ctx context.Context) error {
		return testcluster.Await(ctx, "a primary", func(ctx context.Context) error {
			if code := n.HealthStatus(ctx, "/primary"); code != http.StatusOK {
				return fmt.Errorf("status %d", code)
			}
			return nil
		})
	})
	const identity = "select pg_postmaster_start_time()::text, left(pg_walfile_name(pg_current_wal_lsn()), 8)"
	before, rows := c.query(n, identity), c.startLedger(n)
	for range 2 {
		c.installEverywhere()
		c.reexec(1)
		rows.awaitProgress()
	}
	select {
	case <-exited:
		t.Fatal("the first process has exited")
	default:
	}
	if lost, now := rows.lost(n), c.query(n, identity); now != before || len(lost)+len(rows.Fails) > 0 {
		t.Errorf("start and timeline were %s, are %s; lost: %v; failed: %v", before, now, lost, rows.Fails)
	}
}
