//go:build linux

package e2e

import (
	"context"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
)

// TestGuardProcess disturbs the guard of a healthy leader, and hands a server from agent to agent.
// Clients must not notice.
//
//evidence:c3
func TestGuardProcess(t *testing.T) {
	t.Parallel()
	f := startFaultCluster(t, testcluster.Options{})
	for _, sc := range []scenario{
		{"guard killed", guardKilled},
		{"guard and its spare killed", guardAndSpareKilled},
		{"guard frozen and thawed under a healthy agent", guardFrozen},
		{"agent started again under a guard", agentRestarted},
		{"takeover from a frozen guard", takeoverFromFrozen},
		{"agent killed after a takeover", killedAfterTakeover},
		{"binary replaced under a running guard", binaryReplaced},
		{"KillMode=process", killModeProcess},
		{"KillMode=control-group", killModeGroup},
		{"SIGTERM to the whole group while the agent is frozen", groupSignalWhileFrozen},
	} {
		t.Run(sc.name, func(t *testing.T) {
			s := f.startRun(t)
			sc.run(s)
			s.recoverAndCheck()
		})
	}
}

// guardKilled: the guard's death is an event, and its spare takes over at once. If the machine is
// so busy that the 100 ms of safety 5.7 pass, the server must be demoted. That must not happen on
// every try.
func guardKilled(s *faultRun) {
	for range 3 {
		if s.survivesGuardLoss(func(guard int) { s.must(syscall.Kill(guard, syscall.SIGKILL)) }) {
			return
		}
		s.leader = s.awaitHealthy()
	}
	s.t.Error("each time that its guard was killed, the server was demoted")
}

// guardAndSpareKilled: a new guard must be started, which takes longer than 100 ms on a busy
// machine.
func guardAndSpareKilled(s *faultRun) {
	s.survivesGuardLoss(func(int) { signalGuards(s, s.leader, syscall.SIGKILL) })
}

// survivesGuardLoss reports whether the leader's server stays undisturbed when lose kills its
// guard. Otherwise the agent must have logged that it demoted the server because no other guard was
// armed in time.
func (s *faultRun) survivesGuardLoss(lose func(guard int)) bool {
	s.t.Helper()
	pid, _ := s.leader.Postmaster()
	guard := s.awaitGuard(s.leader)
	eventually(s.t, "there is a spare guard", func() (bool, string) {
		return len(s.leader.SpareGuards()) > 0, "there is none"
	})
	before := len(s.logOf(s.leader))
	lose(guard)
	s.awaitGuard(s.leader, guard)
	s.wait(ttl)
	now, ok := s.leader.Postmaster()
	if ok && now == pid || !strings.Contains(s.logOf(s.leader)[before:], "rule=authority.unguarded") {
		s.checkUndisturbed(pid)
		return true
	}
	s.t.Log("the server was demoted: no guard could be armed within 100 ms")
	return false
}

// guardFrozen: a guard that does not respond is replaced and killed. After a thaw it would fire at
// its old deadline.
func guardFrozen(s *faultRun) {
	pid, _ := s.leader.Postmaster()
	guard := s.awaitGuard(s.leader)
	s.must(syscall.Kill(guard, syscall.SIGSTOP))
	s.awaitGuard(s.leader, guard)
	_ = syscall.Kill(guard, syscall.SIGCONT) // gone, if all is well
	s.wait(ttl)
	s.checkUndisturbed(pid)
}

// restartTTL is long enough for an agent to start and take over its server on a busy machine.
const restartTTL = 15 * time.Second

// agentRestarted: a new agent takes over the server and its guard, with the old agent's deadline.
func agentRestarted(s *faultRun) {
	defer s.raiseTTL(restartTTL)()
	pid, _ := s.leader.Postmaster()
	guard := s.awaitGuard(s.leader)
	s.mustDo(s.leader.KillAgent)
	s.must(s.leader.Start())
	s.awaitGuard(s.leader, guard)
	s.wait(restartTTL)
	s.checkUndisturbed(pid)
}

func takeoverFromFrozen(s *faultRun) {
	defer s.raiseTTL(restartTTL)()
	pid, _ := s.leader.Postmaster()
	guard := s.awaitGuard(s.leader)
	s.must(syscall.Kill(guard, syscall.SIGSTOP))
	s.mustDo(s.leader.KillAgent)
	s.must(s.leader.Start())
	s.awaitGuard(s.leader, guard)
	_ = syscall.Kill(guard, syscall.SIGCONT)
	s.wait(restartTTL)
	s.checkUndisturbed(pid)
}

// killedAfterTakeover: the old guard is gone, and the one that replaced it fires.
func killedAfterTakeover(s *faultRun) {
	defer s.raiseTTL(restartTTL)()
	guard := s.awaitGuard(s.leader)
	s.mustDo(s.leader.KillAgent)
	s.must(s.leader.Start())
	s.awaitGuard(s.leader, guard)
	s.mustDo(s.leader.KillAgent)
	s.awaitNewLeader(s.leader)
}

// binaryReplaced: a package upgrade puts a new file in the place of the program that the guard
// runs.
func binaryReplaced(s *faultRun) {
	pid, _ := s.leader.Postmaster()
	guard := s.awaitGuard(s.leader)
	s.must(s.leader.Install(s.Programs))
	s.wait(ttl) // the old agent sends new deadlines to the old guard
	s.checkUndisturbed(pid)
	defer s.raiseTTL(restartTTL)()
	s.mustDo(s.leader.KillAgent)
	s.must(s.leader.Start())
	s.awaitGuard(s.leader, guard)
	s.checkUndisturbed(pid)
}

// killModeProcess: the service manager signals only the agent, which stops its server and its
// guard.
func killModeProcess(s *faultRun) {
	s.mustDo(s.leader.Stop)
	s.awaitNoProcesses(s.leader)
	s.awaitNewLeader(s.leader)
}

// killModeGroup: the service manager signals all processes at once. The guard must live as long as
// the server does. Each PostgreSQL process gets its own signal, so a WAL sender may exit before the
// last client.
func killModeGroup(s *faultRun) {
	s.terminateAll()
	s.mustDo(func(ctx context.Context) error {
		_, err := s.leader.Exit(ctx)
		return err
	})
	s.awaitNoProcesses(s.leader)
	s.awaitNewLeader(s.leader)
}

// groupSignalWhileFrozen: a hung agent cannot shut down cleanly. Each PostgreSQL process handles
// SIGTERM itself: WAL senders and backends exit in any order, and no client can connect.
func groupSignalWhileFrozen(s *faultRun) {
	s.must(s.leader.FreezeAgent())
	s.terminateAll()
	s.awaitServerExit(s.leader)
	// A backend that starts between the search and the signals is missed. Without WAL senders, its
	// asynchronous commits are at risk until the guard stops the server.
	s.crashTook = s.workload.Since() - s.crashedAt
	s.awaitNewLeader(s.leader)
	s.wait(time.Second)
	s.must(s.leader.ThawAgent()) // and SIGTERM is waiting for it
	s.mustDo(func(ctx context.Context) error {
		_, err := s.leader.Exit(ctx)
		return err
	})
}

// terminateAll sends SIGTERM to all processes of the leader's host. The search for them and the
// signals can take over a second on a busy machine.
func (s *faultRun) terminateAll() {
	s.crashedAt = s.workload.Since()
	s.leader.SignalAll(syscall.SIGTERM)
	s.crashTook = s.workload.Since() - s.crashedAt
}

// awaitNoProcesses waits until the node has no server and no guard left.
func (s *faultRun) awaitNoProcesses(n *testcluster.Node) {
	s.t.Helper()
	s.awaitServerExit(n)
	eventually(s.t, "no guard of "+n.Name+" is left", func() (bool, string) {
		return len(n.Guards())+len(n.SpareGuards()) == 0, "there is one"
	})
}
