//go:build linux

package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/faultproxy"
	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/tier"
)

// TestFailsafe cuts a cluster in failsafe mode off from the store for longer than ttl. The leader
// continues exactly as long as every member accepts it (safety section 10).
//
//evidence:c13
//evidence:partition
//tier:core
func TestFailsafe(t *testing.T) {
	t.Parallel()
	dynamic := shortTimeouts()
	dynamic["failsafe_mode"] = true
	dynamic["postgresql"] = map[string]any{
		"use_pg_rewind": true,
		"parameters":    map[string]any{"wal_level": "logical", "wal_log_hints": "on"},
	}
	f := startFaultCluster(t, testcluster.Options{Dynamic: dynamic})
	for _, c := range []struct {
		name string
		run  func(s *faultRun)
	}{
		{"the store is away for all", storeOutageWithSlots},
		{"a member is dead, and then the leader", memberAndLeaderDead},
		{"a member refuses", memberRefuses},
	} {
		if !t.Run(c.name, func(t *testing.T) {
			s := f.startRun(t)
			s.awaitFailsafeList()
			c.run(s)
			s.recoverAndCheck()
		}) {
			return
		}
	}
	if tier.IsAll() {
		t.Run("only an unlisted member runs", func(t *testing.T) { unlistedMemberAlone(f.startRun(t)) })
	}
}

// awaitFailsafeList waits until all nodes are in /failsafe and know it. The leader removes a member
// whose session expired during an outage, and adds it again when its member key returns.
func (s *faultRun) awaitFailsafeList() {
	s.t.Helper()
	for _, n := range s.Nodes {
		eventually(s.t, n.Name+" is a member", func() (bool, string) {
			kv, err := s.Store.Get(s.t.Context(), s.Key("members/"+n.Name))
			return err == nil && kv != nil, fmt.Sprint(kv, err)
		})
	}
	s.wait(2 * time.Second) // two loops of the leader, in which it sees them
	for _, n := range s.Nodes {
		eventually(s.t, n.Name+" knows everybody in /failsafe", func() (bool, string) {
			_, body, err := n.REST(s.t.Context(), "GET", "/failsafe", nil)
			var members map[string]string
			_ = json.Unmarshal([]byte(body), &members) // without a list, the body is an error page
			return err == nil && len(members) == len(s.Nodes), body
		})
	}
}

// cutOffStore stops the store's replies to some nodes, until the test ends or reconnect is called.
func (s *faultRun) cutOffStore(nodes ...*testcluster.Node) (reconnect func()) {
	for _, n := range nodes {
		s.storeProxies[n.Name].Set(faultproxy.HalfOpen)
	}
	reconnect = func() {
		for _, n := range nodes {
			s.storeProxies[n.Name].Set(faultproxy.Pass)
		}
	}
	s.t.Cleanup(reconnect)
	return reconnect
}

// awaitLeaderKeyExpiry waits until the leader key has expired in the store.
func (s *faultRun) awaitLeaderKeyExpiry() {
	s.t.Helper()
	eventually(s.t, "the leader key expires", func() (bool, string) {
		kv, err := s.Store.Get(s.t.Context(), s.Key("leader"))
		return err == nil && kv == nil, fmt.Sprint(kv, err)
	})
}

// isFailsafeActive reports whether a node's status shows failsafe mode as active.
func (s *faultRun) isFailsafeActive(n *testcluster.Node) (bool, string) {
	_, body, err := n.REST(s.t.Context(), "GET", "/patroni", nil)
	return err == nil && strings.Contains(body, `"failsafe_mode_is_active":true`), body
}

// membersRestart needs agents that start within the time for which the members have accepted the
// leader. 5 s is too short on a busy machine.
func membersRestart(s *faultRun) {
	pid, _ := s.leader.Postmaster()
	reconnect := s.cutOffStore(s.leader)
	s.awaitLeaderKeyExpiry()
	for _, n := range s.Nodes {
		if n != s.leader {
			s.mustDo(n.KillAgent)
			s.must(n.Start())
			s.mustDo(n.WaitResponse)
			eventually(s.t, n.Name+" accepts the leader again", func() (bool, string) { return s.isFailsafeActive(n) })
		}
	}
	s.wait(ttl / 2)
	s.checkUndisturbed(pid)
	reconnect()
	s.awaitLeaderKey(s.leader)
	s.checkUndisturbed(pid)
}

func memberDead(s *faultRun) {
	s.mustDo(s.other.KillAgent)
	s.awaitDemotion(s.other, s.cutOffStore(s.Nodes...))
}

// memberRefuses turns failsafe mode off while the leader cannot read the store. The one member that
// sees the change stops accepting the leader, and leads next.
func memberRefuses(s *faultRun) {
	cutOff := slices.DeleteFunc(slices.Clone(s.Nodes), func(n *testcluster.Node) bool { return n == s.other })
	from := len(s.logOf(s.leader))
	reconnect := s.cutOffStore(cutOff...)
	s.patchConfig(s.other, map[string]any{"failsafe_mode": false})
	s.awaitNewLeader(s.leader)
	if s.currentLeader() != s.other {
		s.t.Errorf("%s is the only one that reaches the store, and does not lead", s.other.Name)
	}
	output := s.logOf(s.leader)[from:]
	if !strings.Contains(output, "failsafe mode: "+s.other.Name) || !strings.Contains(output, "502") {
		s.t.Errorf("the demotion does not say that %s refused", s.other.Name)
	}
	// With a ttl of 5 s, a busy machine may not finish the fast shutdown in time.
	if strings.Contains(output, "switching to immediate shutdown") {
		s.noteImmediateShutdown()
	}
	reconnect()
	s.patchConfig(s.other, map[string]any{"failsafe_mode": true})
}

// currentLeader returns the node that leads, or nil.
func (s *faultRun) currentLeader() *testcluster.Node {
	s.t.Helper()
	n, err := s.Leader(s.t.Context())
	s.must(err)
	return n
}

// awaitDemotion waits until the leader stops accepting writes because member did not accept it.
func (s *faultRun) awaitDemotion(member *testcluster.Node, reconnect func()) {
	s.t.Helper()
	s.mustDo(func(ctx context.Context) error { return s.leader.WaitLog(ctx, "failsafe mode: "+member.Name) })
	eventually(s.t, "the server does not take writes any more", func() (bool, string) {
		ctx, cancel := s.ctx()
		defer cancel()
		_, err := s.SQL(ctx, s.leader, "create temp table x ()")
		return err != nil, "it does"
	})
	if now := s.currentLeader(); now != nil {
		s.t.Errorf("nobody should lead; %s does", now.Name)
	}
	reconnect()
}

// TestFailsafeAtTheDefaultTTL has store outages that last longer than a ttl of 30 s.
func TestFailsafeAtTheDefaultTTL(t *testing.T) {
	tier.NeedAll(t)
	f := startFaultCluster(t, testcluster.Options{})
	f.mustDo(func(ctx context.Context) error {
		return f.PatchConfig(ctx, map[string]any{
			"failsafe_mode": true, "ttl": 30, "loop_wait": 10, "retry_timeout": 10,
		})
	})
	for _, c := range []struct {
		name string
		run  func(s *faultRun)
	}{
		{"the store is away for all", longStoreOutage},
		{"agents start again while the leader alone is cut off", membersRestart},
		{"a member is dead", memberDead},
		{"a member refuses", memberRefuses},
	} {
		if !t.Run(c.name, func(t *testing.T) {
			s := f.startRun(t)
			s.awaitFailsafeList()
			for _, n := range s.Nodes {
				eventually(t, "the session of "+n.Name+" is one of 30 s", func() (bool, string) {
					kv, err := s.Store.Get(t.Context(), s.Key("members/"+n.Name))
					return err == nil && kv != nil && strings.Contains(kv.Value, `"tanist_ttl":30`), fmt.Sprint(kv, err)
				})
			}
			c.run(s)
			s.recoverAndCheck()
		}) {
			return
		}
	}
}

func longStoreOutage(s *faultRun) {
	pid, _ := s.leader.Postmaster()
	from := s.workload.Since()
	reconnect := s.cutOffStore(s.Nodes...)
	eventually(s.t, "failsafe mode is active", func() (bool, string) { return s.isFailsafeActive(s.leader) })
	s.must(s.leader.FreezeAgent())
	s.wait(5 * time.Second)
	s.must(s.leader.ThawAgent())
	s.awaitLeaderKeyExpiry()
	s.wait(from + 40*time.Second - s.workload.Since())
	reconnect()
	s.awaitLeaderKey(s.leader)
	s.checkUndisturbed(pid)
	s.t.Logf("the store was away for %v", (s.workload.Since() - from).Round(time.Second))
}
