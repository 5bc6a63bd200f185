//go:build linux

package e2e

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/tanist-ha/tanist/internal/testing/privilege"
	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/fault"
	"github.com/tanist-ha/tanist/internal/testing/tier"
)

// In these tests a leader lease runs out, with a kill or a power cut at each step. The clusters
// are synchronous, so no row may be lost.

// leaseStep is one fault of such a test.
type leaseStep struct {
	name string
	run  func(s *faultRun, mark logMarks)
}

// logMarks are the lengths of the members' logs when a step began.
type logMarks map[*testcluster.Node]int

func (f *faultCluster) runLeaseSteps(t *testing.T, steps []leaseStep) {
	for _, step := range steps {
		ok := t.Run(step.name, func(t *testing.T) {
			s, mark := f.startRun(t), logMarks{}
			s.syncStandby()
			for _, n := range s.Nodes {
				mark[n] = len(s.logOf(n))
			}
			step.run(s, mark)
			s.recoverAndCheck()
		})
		if !ok {
			t.Fatal("the remaining steps need a healthy cluster")
		}
	}
}

// awaitNewLine returns as soon as n has logged text.
func (s *faultRun) awaitNewLine(n *testcluster.Node, mark logMarks, text string) {
	s.t.Helper()
	s.pollFast(n.Name+" logs "+text, func() bool { return strings.Contains(s.logOf(n)[mark[n]:], text) })
}

// TestHungDiskAtEachStep (safety 1.9).
//
//evidence:c3 may-skip
func TestHungDiskAtEachStep(t *testing.T) {
	tier.NeedAll(t)
	privilege.NeedMounts(t)
	t.Parallel()
	disks := map[*testcluster.Node]*testcluster.Disk{}
	onOwnDisk := func(c *testcluster.Cluster, n *testcluster.Node) (_ map[string]any, err error) {
		if disks[n], err = n.AddDisk("disk", 600); err != nil {
			return nil, err
		}
		n.DataDir = filepath.Join(disks[n].Dir, "data")
		return testcluster.BaseConfig(c, n)
	}
	dynamic := shortTimeoutsWith("synchronous_mode")
	dynamic["ttl"] = 10
	f := &faultCluster{cluster: startCluster(t, testcluster.Options{Nodes: 2, Config: onOwnDisk, Dynamic: dynamic})}

	const gracePeriod, stop = "letting the leader lease expire", "rule=authority.ending"
	hangUntil := func(s *faultRun, mark logMarks, text string) *testcluster.Disk {
		s.must(disks[s.leader].Freeze())
		s.awaitNewLine(s.leader, mark, text)
		return disks[s.leader]
	}
	killAgentAt := func(text string) func(*faultRun, logMarks) {
		return func(s *faultRun, mark logMarks) {
			disk := hangUntil(s, mark, text)
			s.must(syscall.Kill(s.leader.AgentPID(), syscall.SIGKILL)) // it ends when its probe returns
			s.awaitLeaderKey(s.other)
			s.must(disk.Thaw())
			s.mustDo(func(ctx context.Context) error { _, err := s.leader.Exit(ctx); return err })
		}
	}
	cutPowerAt := func(text string) func(*faultRun, logMarks) {
		return func(s *faultRun, mark logMarks) {
			disk := hangUntil(s, mark, text)
			s.must(disk.Detach())
			s.must(disk.Thaw())
			s.mustDo(s.leader.KillHost)
			s.mustDo(disk.Reattach)
		}
	}
	f.runLeaseSteps(t, []leaseStep{
		{"the disk responds in time", func(s *faultRun, mark logMarks) {
			pid, _ := s.leader.Postmaster()
			s.must(hangUntil(s, mark, gracePeriod).Thaw())
			s.wait(2 * ttl)
			s.checkUndisturbed(pid)
		}},
		{"it responds during the stop", func(s *faultRun, mark logMarks) { s.must(hangUntil(s, mark, stop).Thaw()) }},
		{"it responds after the election", func(s *faultRun, mark logMarks) {
			disk := hangUntil(s, mark, stop)
			s.awaitNewLeader(s.leader)
			s.must(disk.Thaw())
		}},
		{"agent killed in the grace period", killAgentAt(gracePeriod)},
		{"agent killed during the stop", killAgentAt(stop)},
		{"power cut in the grace period", cutPowerAt(gracePeriod)},
		{"power cut during the stop", cutPowerAt(stop)},
	})
}

// TestExpiredLeaseOnConsulAtEachStep (safety 3.14).
//
//evidence:session-end may-skip
func TestExpiredLeaseOnConsulAtEachStep(t *testing.T) {
	tier.NeedAll(t)
	t.Parallel()
	dynamic := shortTimeoutsWith("synchronous_mode")
	dynamic["ttl"] = 20 // the shortest that Consul grants
	o := testcluster.Options{Kind: testcluster.ConsulStore, Nodes: 2, Dynamic: dynamic}
	f := &faultCluster{cluster: startCluster(t, o)}

	// The steps run when the standby has decided to delete the keys of a leader with that fault.
	atDeletion := func(cause fault.Fault, then func(*faultRun)) func(*faultRun, logMarks) {
		return func(s *faultRun, mark logMarks) {
			s.awaitPlainRecord()
			s.must(cause.Begin(s.t.Context(), s.leader))
			s.awaitNewLine(s.other, mark, "rule=pulse.expire")
			then(s)
		}
	}
	failsOver := func(s *faultRun) { s.awaitNewLeader(s.leader) }
	thawsAfter := func(first func(*faultRun)) func(*faultRun) {
		return func(s *faultRun) { first(s); s.must(s.leader.ThawAgent()) }
	}
	f.runLeaseSteps(t, []leaseStep{
		{"leader's host lost", atDeletion(fault.HostKilled, failsOver)},
		{"only its guard is left", atDeletion(fault.AgentKilled, failsOver)},
		{"its agent returns after the election", atDeletion(fault.AgentFrozen, thawsAfter(failsOver))},
		{"its agent returns at the deletion", atDeletion(fault.AgentFrozen, thawsAfter(func(*faultRun) {}))},
		{"standby's agent killed at the deletion",
			atDeletion(fault.AgentKilled, func(s *faultRun) { s.mustDo(s.other.KillAgent) })},
		{"standby's host lost at the deletion",
			atDeletion(fault.HostKilled, func(s *faultRun) { s.mustDo(s.other.KillHost) })},
	})
}

// awaitPlainRecord waits until the record of renewals covers no earlier agent's guard any more.
func (s *faultRun) awaitPlainRecord() {
	s.t.Helper()
	want := `{"leader":"` + s.leader.Name + `","ttl_ms":10000,"guarded":true}`
	eventually(s.t, "the record is "+want, func() (bool, string) {
		kv, err := s.Store.Get(s.t.Context(), s.Key("tanist-renewal"))
		return err == nil && kv != nil && strings.ReplaceAll(kv.Value, " ", "") == want, fmt.Sprint(kv, err)
	})
}
