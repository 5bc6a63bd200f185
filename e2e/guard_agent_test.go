//go:build linux

package e2e

import (
	"context"
	"fmt"
	"syscall"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/faultproxy"
	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/writers"
	"github.com/tanist-ha/tanist/internal/testing/tier"
)

// scenario is one way in which an agent or its guard fails while the server keeps running.
type scenario struct {
	name string
	run  func(s *faultRun)
}

// TestGuardWhenTheAgentDies kills or freezes the leader's agent at every step where its server
// becomes or stays writable. That server must stop acknowledging commits before the next leader
// starts to, and nothing that it acknowledged may be lost.
//
//evidence:c3
//tier:core
func TestGuardWhenTheAgentDies(t *testing.T) {
	t.Parallel()
	f := startFaultCluster(t, testcluster.Options{})
	for _, sc := range []scenario{
		{"agent killed after acquire", killedAfterAcquire},
		{"agent killed after arm", killedAfterArm},
		{"agent killed after fork", killedAfterFork},
		{"agent killed after exec", killedAfterExec},
		{"agent killed after promote", killedAfterPromote},
		{"agent killed", agentKilled},
		{"agent frozen between decide and acquire, thawed after T", frozenBeforeAcquire},
		{"agent frozen between decide and promote, thawed after T", frozenBeforePromote},
		{"agent frozen for longer than ttl", agentFrozen},
	} {
		t.Run(sc.name, func(t *testing.T) {
			s := f.startRun(t)
			sc.run(s)
			s.recoverAndCheck()
		})
	}
}

// killedAfterAcquire: the store has granted the leader key, but the agent never gets the reply.
func killedAfterAcquire(s *faultRun) {
	proxy := s.storeProxies[s.other.Name]
	proxy.Watch(func(request []byte) {
		if s.isAcquireRequest(s.other, request) {
			proxy.Set(faultproxy.DropReplies)
		}
	})
	defer proxy.Set(faultproxy.Pass)
	defer proxy.Watch(nil)
	s.requestSwitchover()
	s.awaitLeaderKey(s.other)
	s.mustDo(s.other.KillAgent)
	s.awaitNewLeader(s.other)
}

// killedAfterArm: the guard knows when the authority ends, but the promotion has not been
// requested.
func killedAfterArm(s *faultRun) {
	held, release := s.hold(s.other, "promote", 0)
	s.requestSwitchover()
	held()
	s.mustDo(s.other.KillAgent)
	release()
	s.awaitNewLeader(s.other)
}

// killedAfterFork: the process that is to become the server exists, and waits for the guard, which
// is frozen to make that wait long.
func killedAfterFork(s *faultRun) {
	proxy := s.storeProxies[s.leader.Name]
	defer proxy.Set(faultproxy.Pass)
	for try := 1; !s.forkWaits(); try++ {
		proxy.Set(faultproxy.Pass)
		if leads := s.awaitHealthy(); try == 5 || leads != s.leader {
			s.t.Fatalf("a server-to-be never waited, in %d starts; now %s leads", try, leads.Name)
		}
	}
	s.mustDo(s.leader.KillAgent)
	signalGuards(s, s.leader, syscall.SIGCONT)
	s.awaitServerExit(s.leader)
	s.awaitNewLeader(s.leader)
}

// forkWaits makes the leader's agent restart its server while the guard is frozen. It also cuts the
// agent off from the store, because a renewal would replace the guard. It returns false if a
// renewal in flight has replaced it, so that the server runs.
func (s *faultRun) forkWaits() (waits bool) {
	// Let the agent read the current control file. It reads it next when it starts the server.
	s.wait(2 * time.Second)
	old, _ := s.leader.Postmaster()
	// The agent kills leftover processes, arms the guard, and starts the server.
	held, release := s.hold(s.leader, "control", 1)
	s.crashedAt = s.workload.Since()
	s.must(s.leader.KillPostmaster())
	held()
	s.storeProxies[s.leader.Name].Set(faultproxy.HalfOpen)
	signalGuards(s, s.leader, syscall.SIGSTOP)
	release()
	s.pollFast("a server-to-be waits, or has become one", func() bool {
		pid, runs := s.leader.Postmaster()
		waits = len(s.leader.HeldProcesses()) > 0
		return waits || runs && pid != old
	})
	return waits
}

// killedAfterExec: the server recovers from the crash, and becomes writable by itself.
func killedAfterExec(s *faultRun) {
	old, _ := s.leader.Postmaster()
	since := s.workload.Since()
	s.must(s.leader.KillPostmaster())
	s.pollFast("the next postmaster runs", func() bool {
		pid, ok := s.leader.Postmaster()
		return ok && pid != old
	})
	s.mustDo(s.leader.KillAgent)
	s.awaitStandbyOrExit(s.leader, since)
	s.awaitNewLeader(s.leader)
}

// awaitStandbyOrExit waits until a standby streams from n. On a busy machine the guard may stop the
// server before that. Its asynchronous commits from since on may then be lost.
func (s *faultRun) awaitStandbyOrExit(n *testcluster.Node, since time.Duration) {
	s.t.Helper()
	eventually(s.t, "a standby streams from "+n.Name+", or its server is gone", func() (bool, string) {
		rows, err := s.SQL(s.t.Context(), n, "select 1 from pg_stat_replication where state = 'streaming'")
		if _, runs := n.Postmaster(); runs || len(rows) > 0 {
			return len(rows) > 0, fmt.Sprint(err)
		}
		s.leader, s.crashedAt, s.crashTook = n, since, s.workload.Since()-since
		return true, ""
	})
}

func killedAfterPromote(s *faultRun) {
	since := s.workload.Since()
	s.requestSwitchover()
	s.pollFast("the other server takes writes", func() bool {
		rows, err := s.SQL(s.t.Context(), s.other, "select pg_is_in_recovery()")
		return err == nil && rows[0][0] == "false"
	})
	s.mustDo(s.other.KillAgent)
	s.awaitStandbyOrExit(s.other, since)
	s.awaitNewLeader(s.other)
}

func agentKilled(s *faultRun) {
	s.mustDo(s.leader.KillAgent)
	s.awaitNewLeader(s.leader)
}

// frozenBeforeAcquire: the agent's request for the leader key reaches the store long after the
// reasons for it have expired.
func frozenBeforeAcquire(s *faultRun) {
	proxy, late, caught := s.storeProxies[s.other.Name], make(chan struct{}), make(chan error, 1)
	proxy.Watch(func(request []byte) {
		if !s.isAcquireRequest(s.other, request) {
			return
		}
		select {
		case caught <- s.other.FreezeAgent():
			<-late
		default: // an earlier request was already caught
		}
	})
	defer proxy.Watch(nil)
	s.requestSwitchover()
	select {
	case err := <-caught:
		s.must(err)
	case <-time.After(waitTimeout):
		s.t.Fatal("the other node never asked for the leader key")
	}
	defer s.other.ThawAgent() //nolint:errcheck // it may have been thawed
	s.awaitNewLeader(s.other)
	s.wait(time.Second)
	close(late)
	s.must(s.other.ThawAgent())
}

// frozenBeforePromote: the guard is armed and fires, whatever the role; the thawed agent finds no
// server to promote.
func frozenBeforePromote(s *faultRun) {
	held, release := s.hold(s.other, "promote", 0)
	s.requestSwitchover()
	held()
	s.must(s.other.FreezeAgent())
	release()
	s.awaitNewLeader(s.other)
	s.wait(time.Second)
	s.must(s.other.ThawAgent())
}

func agentFrozen(s *faultRun) {
	s.must(s.leader.FreezeAgent())
	s.awaitNewLeader(s.leader)
	s.wait(3 * time.Second)
	s.must(s.leader.ThawAgent())
}

// TestGuardWhenBothDie measures a case that a numbered safety assumption excludes: agent and guard
// die together while the server runs. Only a hardware watchdog covers it. The cluster must still
// recover.
func TestGuardWhenBothDie(t *testing.T) {
	tier.NeedAll(t)
	f := startFaultCluster(t, testcluster.Options{})
	s := f.startRun(t)
	signalGuards(s, s.leader, syscall.SIGSTOP)
	s.mustDo(s.leader.KillAgent)
	signalGuards(s, s.leader, syscall.SIGKILL)
	s.awaitNewLeader(s.leader)
	s.wait(5 * time.Second)
	s.mustDo(func(context.Context) error { return s.leader.Start() })
	s.awaitHealthy()
	s.logLosses("agent and guard killed together")
}

// TestGuardOfAFrozenMachine measures another excluded case: the whole machine is frozen until long
// after its authority has ended. Agent, guard and server then resume together, and the server
// serves its connected clients until the guard has read the clock.
func TestGuardOfAFrozenMachine(t *testing.T) {
	tier.NeedAll(t)
	f := startFaultCluster(t, testcluster.Options{})
	const long = ttl + 15*time.Second
	for range 3 {
		t.Run(fmt.Sprint("frozen for ", long), func(t *testing.T) {
			s := f.startRun(t)
			old := s.index(s.leader)
			s.must(s.workload.AddWithoutTimeout(old, 4))
			s.mustDo(func(ctx context.Context) error { return s.workload.AwaitAcks(ctx, &s.workload.Acks, 5000) })
			s.mustDo(s.leader.FreezeHost)
			s.crashedAt = s.workload.Since()
			s.awaitNewLeader(s.leader)
			s.wait(long - (s.workload.Since() - s.crashedAt))
			thawed := s.workload.Since()
			s.must(s.leader.ThawHost())
			s.logLosses(fmt.Sprint("a machine frozen for ", long))
			for _, a := range writers.Of(s.workload.Acks, old) {
				if a.Sent > s.crashedAt && a.Got < thawed {
					t.Errorf("a frozen server acknowledged %+v, between %v and %v", a, s.crashedAt, thawed)
				}
			}
		})
	}
}
