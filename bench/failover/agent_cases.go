//go:build linux

package failover

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/harness"
	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/fault"
)

// agentPhase is what the agent is doing when it is killed or frozen.
type agentPhase struct {
	name, title string
	// reach brings the agent into the phase. Afterwards s.leader is the node to hit.
	reach func(ctx context.Context, s *scenario) error
}

// agentPhases are the phases in which a leader's agent dies or hangs while its server runs. Without
// a guard, that server keeps accepting writes.
var agentPhases = []agentPhase{
	{"", "", func(context.Context, *scenario) error { return nil }},
	{"-promotion", ", during its promotion", reachPromotion},
	{"-restart", ", during a restart in place", reachRestart},
	{"-takeover", ", started again once before", reachTakeover},
}

// afterTTL is how long the agent stays away beyond the ttl. It is long enough to detect two
// writable leaders.
const afterTTL = 15 * time.Second

// agentTrials are the cases in which the leader's agent stops working while its server runs.
func agentTrials(low bool) []trial {
	var all []trial
	for _, m := range agentPhases {
		for _, freeze := range []bool{false, true} {
			t := trial{
				name: "agent-dead" + m.name, title: "leader's agent killed for good" + m.title,
				repetitions: 3, lowTimeouts: low,
				inject: agentGone(fault.AgentKilled, m), agentGone: true, goals: goals{lossless: true},
			}
			if freeze {
				t.inject = agentGone(fault.AgentFrozen, m)
				t.name, t.title = "agent-frozen"+m.name, "leader's agent frozen for ttl + 15 s"+m.title
			}
			if t.title += ", ttl 30"; low {
				t.name, t.title = t.name+"-low", strings.Replace(t.title, "ttl 30", "ttl 5", 1)
			}
			all = append(all, t)
		}
	}
	return all
}

// agentGone kills or freezes only the leader's agent, for longer than its authority lasts. Clients
// stay connected to its server.
func agentGone(f fault.Fault, m agentPhase) func(context.Context, *scenario) error {
	return func(ctx context.Context, s *scenario) error {
		if err := m.reach(ctx, s); err != nil {
			return err
		}
		s.target = s.leader
		if err := s.play(ctx, f, s.until(s.ttl+afterTTL), s.markReturn); err != nil {
			return err
		}
		// Keep observing, in case the thawed agent acts on stale state.
		return harness.Sleep(ctx, s.returnedAt+2*time.Second-s.w.Since())
	}
}

// reachPromotion starts a switchover to the other node, and returns when that node has decided to
// promote its server.
func reachPromotion(ctx context.Context, s *scenario) error {
	waitLogged := watchLog(s.candidate, "promoted self to leader")
	response := make(chan error, 1)
	requestCtx, cancel := context.WithCancel(ctx)
	go func() { response <- s.c.Switchover(requestCtx, s.leader, s.candidate) }()
	err := waitLogged(ctx)
	cancel() // don't wait for the response: the fault is about to hit
	<-response
	s.leader = s.candidate
	if err != nil {
		return err
	}
	return sleepJitter(ctx)
}

// reachRestart kills the postmaster, and returns when the next one runs and recovers.
func reachRestart(ctx context.Context, s *scenario) error {
	old, _ := s.leader.Postmaster()
	if err := s.leader.KillPostmaster(); err != nil {
		return err
	}
	err := pollFast(ctx, "the postmaster of "+s.leader.Name+" was not started again", func() bool {
		pid, ok := s.leader.Postmaster()
		return ok && pid != old
	})
	if err != nil {
		return err
	}
	return sleepJitter(ctx)
}

// sleepJitter waits for a random part of the time that a promotion or a start takes, so that
// repetitions hit different steps of it.
func sleepJitter(ctx context.Context) error {
	return harness.Sleep(ctx, rand.N(80*time.Millisecond))
}

// reachTakeover kills and restarts the agent. The new agent adopts the server and its guard.
func reachTakeover(ctx context.Context, s *scenario) error {
	leader := s.leader
	if err := s.play(ctx, fault.AgentKilled); err != nil {
		return err
	}
	if s.leader != leader {
		return fmt.Errorf("%s leads after the agent of %s was started again", s.leader.Name, leader.Name)
	}
	return nil
}

// watchLog returns a function that waits until the node's agent has written text after this call.
func watchLog(n *testcluster.Node, text string) func(context.Context) error {
	var from int64
	if info, err := os.Stat(n.LogFile); err == nil {
		from = info.Size()
	}
	return func(ctx context.Context) error {
		return pollFast(ctx, fmt.Sprintf("%s did not say %q", n.Name, text), func() bool {
			f, err := os.Open(n.LogFile)
			if err != nil {
				return false
			}
			defer f.Close()
			fresh := make([]byte, 64<<10)
			count, _ := f.ReadAt(fresh, from)
			return strings.Contains(string(fresh[:count]), text)
		})
	}
}

// pollFast polls every half millisecond, because the awaited state lasts only some dozen
// milliseconds.
func pollFast(ctx context.Context, otherwise string, ok func() bool) error {
	if err := harness.Poll(ctx, 500*time.Microsecond, ok); err != nil {
		return fmt.Errorf("%s: %w", otherwise, err)
	}
	return nil
}
