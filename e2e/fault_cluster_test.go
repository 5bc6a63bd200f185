//go:build linux

package e2e

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/faultproxy"
	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/fault"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/judge"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/writers"
)

// ttl is the value that shortTimeouts sets.
const ttl = 5 * time.Second

// faultCluster is a cluster for fault injection. Each agent reaches the store through its own
// proxy, and runs hook scripts that can hold it at set points.
type faultCluster struct {
	*cluster
	storeProxies map[string]*faultproxy.Proxy // by node
}

// faultRun is one fault scenario on a faultCluster, with clients that record their commits.
type faultRun struct {
	*faultCluster
	workload *judge.Ledger
	leader   *testcluster.Node // the leader when the run began
	other    *testcluster.Node
	// crashedAt is when a server was lost for good, other than by the end of its authority. It is 0
	// if that never happened. Replication is asynchronous, so commits from that server's last
	// second may be lost.
	crashedAt time.Duration
	crashTook time.Duration // from then until the last of its processes was hit
}

// holdScript waits while its host's folder has the file hold.WHAT. A number in that file lets that
// many runs pass first.
const holdScript = `#!/bin/sh
dir=%[1]s what=%[2]s
n=$(cat "$dir/hold.$what" 2>/dev/null)
if [ "${n:-0}" -gt 0 ]; then
	echo $((n - 1)) > "$dir/hold.$what"
elif [ -e "$dir/hold.$what" ]; then
	: > "$dir/held.$what"
	while [ -e "$dir/hold.$what" ]; do sleep 0.02; done
	rm -f "$dir/held.$what"
fi
%[3]s
`

func startFaultCluster(t *testing.T, o testcluster.Options) *faultCluster {
	t.Helper()
	f := &faultCluster{storeProxies: map[string]*faultproxy.Proxy{}}
	if o.Config = f.config; o.Dynamic == nil {
		o.Dynamic = shortTimeouts()
	}
	t.Cleanup(func() {
		for _, p := range f.storeProxies {
			_ = p.Close()
		}
	})
	f.cluster = startCluster(t, o)
	return f
}

func (f *faultCluster) config(c *testcluster.Cluster, n *testcluster.Node) (map[string]any, error) {
	cfg, err := testcluster.BaseConfig(c, n)
	if err != nil {
		return nil, err
	}
	proxy := f.storeProxies[n.Name]
	if proxy == nil { // a rewritten file keeps its proxy
		if proxy, err = faultproxy.Listen(c.StoreHosts(n)[0]); err != nil {
			return nil, err
		}
		f.storeProxies[n.Name] = proxy
	}
	promote, err := writeHoldScript(c, n, "promote", "")
	if err != nil {
		return nil, err
	}
	control, err := writeHoldScript(c, n, "control", "exec "+c.PGBin+`/pg_controldata "$@"`)
	if err != nil {
		return nil, err
	}
	if control, err = filepath.Rel(c.PGBin, control); err != nil {
		return nil, err
	}
	testcluster.Set(cfg, "etcd3.hosts", proxy.Addr())
	testcluster.Set(cfg, "etcd3.use_proxies", true) // the agent must not bypass the proxy
	testcluster.Set(cfg, "postgresql.pre_promote", promote)
	testcluster.Set(cfg, "postgresql.bin_name", map[string]any{"pg_controldata": control})
	return cfg, nil
}

func writeHoldScript(c *testcluster.Cluster, n *testcluster.Node, what, then string) (path string, err error) {
	path, err = c.WriteFile(n.Name+"-"+what, fmt.Sprintf(holdScript, n.Dir, what, then))
	if err != nil {
		return "", err
	}
	return path, os.Chmod(path, 0o755)
}

// hold makes the node's agent wait at a point, after passing it a number of times. The points are
// "promote" (the fence is armed, the promotion not yet requested) and "control" (in the middle of a
// start). held waits until the agent is there, and release lets it continue.
func (f *faultCluster) hold(n *testcluster.Node, what string, passes int) (held func(), release func()) {
	f.t.Helper()
	flag, err := n.WriteFile("hold."+what, strconv.Itoa(passes))
	f.must(err)
	release = func() { _ = os.Remove(flag) }
	f.t.Cleanup(release)
	held = func() {
		f.t.Helper()
		f.pollFast(n.Name+" waits at "+what, func() bool {
			_, err := os.Stat(filepath.Join(n.Dir, "held."+what))
			return err == nil
		})
	}
	return held, release
}

// pollFast is like eventually, for conditions that hold only briefly.
func (f *faultCluster) pollFast(what string, ok func() bool) {
	f.t.Helper()
	tick := time.NewTicker(time.Millisecond)
	defer tick.Stop()
	deadline := time.After(waitTimeout)
	for !ok() {
		select {
		case <-tick.C:
		case <-deadline:
			f.t.Fatalf("not within %v: %s", waitTimeout, what)
		}
	}
}

// startRun returns when the cluster is healthy and clients are writing.
func (f *faultCluster) startRun(t *testing.T) *faultRun {
	t.Helper()
	sub := *f.cluster
	sub.t = t
	s := &faultRun{faultCluster: &faultCluster{&sub, f.storeProxies}}
	s.leader = s.awaitHealthy()
	s.other = s.standby(s.leader)
	s.query(s.leader, "checkpoint")
	// Write more slowly, because other clusters share the processor.
	s.workload = s.startWriters(s.leader, writers.Options{Slower: 2})
	s.mustDo(func(ctx context.Context) error { return s.workload.AwaitAcks(ctx, &s.workload.Acks, 50) })
	return s
}

// requestSwitchover asks the leader to hand over to the other node. It does not wait for the reply,
// which may never come.
func (s *faultRun) requestSwitchover() {
	ctx, cancel := context.WithCancel(context.WithoutCancel(s.t.Context()))
	done := make(chan struct{})
	go func() {
		defer close(done)
		_ = s.Switchover(ctx, s.leader, s.other) // the caller checks the result
	}()
	s.t.Cleanup(func() { cancel(); <-done })
}

// wait lets d pass. Authority ends by time, so there is no event to wait for.
func (s *faultRun) wait(d time.Duration) {
	s.t.Helper()
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-s.t.Context().Done():
	}
}

// awaitServerExit waits until no process works in the node's data directory.
func (s *faultRun) awaitServerExit(n *testcluster.Node) {
	s.t.Helper()
	eventually(s.t, "the server of "+n.Name+" is gone", func() (bool, string) {
		left := n.Server()
		return len(left) == 0, fmt.Sprint("processes ", left)
	})
}

// recoverAndCheck restarts dead agents and waits until the cluster is healthy. It checks that no
// two servers acknowledged commits at the same time, and that no acknowledged row is lost.
func (s *faultRun) recoverAndCheck() {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), 2*waitTimeout) // for several waits
	defer cancel()
	leader, losses, err := s.workload.Judge(ctx, func(a writers.Ack) bool {
		return s.crashedAt != 0 && a.Server == s.index(s.leader) &&
			a.Got >= s.crashedAt-time.Second && a.Sent <= s.crashedAt+s.crashTook+time.Second
	})
	s.must(err)
	for _, n := range s.Nodes {
		s.checkNoStackTrace(n.Log())
	}
	s.t.Logf("%d rows acknowledged, %d lost; %s led, %s leads; longest outage %v",
		len(s.workload.Acks), len(losses.Lost), s.leader.Name, leader.Name,
		writers.Longest(writers.Outages(s.workload.Acks, 0, s.workload.Since(), 0)).Round(time.Millisecond))
}

// index returns the position of n in Nodes.
func (s *faultRun) index(n *testcluster.Node) int { return slices.Index(s.Nodes, n) }

// checkUndisturbed checks that nothing has happened to the leader's server since pid was its
// postmaster.
func (s *faultRun) checkUndisturbed(pid int) {
	s.t.Helper()
	if now, ok := s.leader.Postmaster(); !ok || now != pid {
		s.t.Errorf("the postmaster was %d, and is %d (%v): a healthy server was ended", pid, now, ok)
	}
	if now, err := s.Leader(s.t.Context()); err != nil || now != s.leader {
		s.t.Errorf("%s led; now: %v, %v", s.leader.Name, now, err)
	}
}

// awaitGuard waits until the node's server has exactly one guard, which is not among others.
func (s *faultRun) awaitGuard(n *testcluster.Node, others ...int) (pid int) {
	s.t.Helper()
	eventually(s.t, n.Name+" has one guard", func() (bool, string) {
		all := n.Guards()
		if len(all) != 1 || slices.Contains(others, all[0]) {
			return false, fmt.Sprintf("guards %v, known before: %v", all, others)
		}
		pid = all[0]
		return true, ""
	})
	return pid
}

// logOf is all that the node's agents have logged.
func (s *faultRun) logOf(n *testcluster.Node) string {
	s.t.Helper()
	raw, err := os.ReadFile(n.LogFile)
	s.must(err)
	return string(raw)
}

// awaitLeaderKey waits until the leader key names n.
func (s *faultRun) awaitLeaderKey(n *testcluster.Node) {
	s.t.Helper()
	s.pollFast("the leader key names "+n.Name, func() bool {
		kv, err := s.Store.Get(s.t.Context(), s.Key("leader"))
		return err == nil && kv != nil && kv.Value == n.Name
	})
}

// isAcquireRequest reports whether the raw request of n's agent acquires the leader key: an
// etcdserverpb.PutRequest with the key (field 1) and the name of the member (field 2). Other
// requests name the key only in a condition.
func (s *faultRun) isAcquireRequest(n *testcluster.Node, request []byte) bool {
	return strings.Contains(string(request), s.Key("leader")+"\x12"+string(rune(len(n.Name)))+n.Name)
}

func signalGuards(s *faultRun, n *testcluster.Node, sig syscall.Signal) {
	s.t.Helper()
	if sig == syscall.SIGSTOP {
		s.must(fault.GuardsFrozen.Begin(s.t.Context(), n))
		return
	}
	if n.SignalGuards(sig) == 0 {
		s.t.Fatalf("%s has no guard", n.Name)
	}
}

// logLosses logs what was lost in a case that no guarantee covers.
func (s *faultRun) logLosses(what string) {
	s.t.Helper()
	leader := s.awaitHealthy()
	lost := (&ledger{s.workload, s.cluster}).lost(leader)
	before := 0
	for _, a := range lost {
		if a.Got < s.crashedAt {
			before++
		}
	}
	s.t.Logf("%s: two servers acknowledged for %v, %d acknowledged rows lost "+
		"(and %d that no standby had when the server was hit)",
		what, writers.TwoServers(s.workload.Acks, len(s.Nodes)), len(lost)-before, before)
}
