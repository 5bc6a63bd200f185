//go:build linux

package failover

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/harness"
	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/fault"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/judge"
)

// scenario is the state of one repetition of a trial.
type scenario struct {
	b         *bench
	c         *testcluster.Cluster
	w         *judge.Ledger
	leader    *testcluster.Node
	target    *testcluster.Node // the node that the fault hits
	candidate *testcluster.Node // the standby that a switchover names
	ttl       time.Duration
	loopWait  time.Duration
	load      float64 // of the machine, before the fault

	// phase is this repetition's place among all, between 0 and 1. See spreadOverLoop.
	phase float64

	faultAt    time.Duration // when the fault began
	returnedAt time.Duration // when the store or the leader's agent returned, if it was away
}

// markFault records the time of the fault.
func (s *scenario) markFault() { s.faultAt = s.w.Since() }

// spreadOverLoop delays a fault whose outage depends on when in the agent's loop it happens. Each
// repetition begins at about the same point of the loop, so without the delay all would be equally
// lucky or unlucky.
func (s *scenario) spreadOverLoop(ctx context.Context) error {
	return harness.Sleep(ctx, time.Duration(s.phase*float64(s.loopWait)))
}

// play keeps a fault on the leader while the steps run, and waits for the recovery.
func (s *scenario) play(ctx context.Context, f fault.Fault, steps ...fault.Step) error {
	s.markFault()
	if err := f.During(ctx, s.leader, steps...); err != nil {
		return err
	}
	return waitRecovered(ctx, s)
}

// until waits until d has passed since the fault.
func (s *scenario) until(d time.Duration) fault.Step {
	return func(ctx context.Context, _ *testcluster.Node) error {
		return harness.Sleep(ctx, s.faultAt+d-s.w.Since())
	}
}

func (s *scenario) markReturn(context.Context, *testcluster.Node) error {
	s.returnedAt = s.w.Since()
	return nil
}

// awaitFailover asks the agents only when clients commit again, so that it slows nothing down.
func (s *scenario) awaitFailover(ctx context.Context, old *testcluster.Node) error {
	return errors.Join(s.w.AwaitCommit(ctx), fault.AwaitSuccessor(ctx, old))
}

func (s *scenario) handOver(ctx context.Context, leader *testcluster.Node) error {
	return s.c.Switchover(ctx, leader, s.candidate)
}

// goals are the targets of a trial. A zero value sets no goal. Only safety goals affect the exit
// code.
type goals struct {
	baselineRatio float64       // median write outage, as a multiple of that without an agent
	median        time.Duration // median write outage
	maxOutage     time.Duration // longest write outage
	lossless      bool          // safety: no acknowledged row may be lost
	maxResumeTime time.Duration // from the end of the fault to the first commit
	fenced        bool          // safety: nothing is acknowledged once the authority has ended
}

// trial is one kind of failure. The command line calls it a case.
type trial struct {
	name, title string
	repetitions int
	lowTimeouts bool // the lowest timeouts
	proxy       bool // also through HAProxy
	localClient bool // with a client on the leader's own host
	cutsLinks   bool // cuts links between hosts
	sync        bool // in synchronous mode, also without -sync
	strict      bool // with synchronous_mode_strict
	archive     bool // with archive_mode
	agentGone   bool // the leader's agent stops working while its server runs
	goals       goals
	inject      func(ctx context.Context, s *scenario) error
	baseline    func(ctx context.Context, s *scenario) error // the same without an agent; nil if impossible
}

// noOutage is the limit for the goal "none". On a busy machine with two cores, a client would not
// call a shorter gap an outage.
const noOutage = 250 * time.Millisecond

// lowTTL is the lowest ttl that a kind of store accepts.
func lowTTL(kind testcluster.Kind) time.Duration {
	if kind == testcluster.ConsulStore { // its session TTL is half of the ttl
		return 20 * time.Second
	}
	return 5 * time.Second
}

// trialsForStore are the cases for a kind of store.
func trialsForStore(kind testcluster.Kind) []trial {
	all := allTrials(lowTTL(kind))
	if kind == testcluster.EmbedEtcdStore { // it cannot fail separately from the agents
		all = slices.DeleteFunc(all, func(t trial) bool { return strings.HasPrefix(t.name, "dcs-") })
	}
	for i := range all {
		all[i].title = strings.Replace(all[i].title, "ttl 5", fmt.Sprintf("ttl %.0f", lowTTL(kind).Seconds()), 1)
	}
	return all
}

func allTrials(low time.Duration) []trial {
	return slices.Concat([]trial{
		{
			name: "switchover", title: "planned switchover", repetitions: 10,
			inject: switchover, baseline: baselineSwitchover,
			goals: goals{baselineRatio: 1.5, lossless: true},
		},
		{
			name: "stop", title: "leader's agent stopped in order", repetitions: 10,
			inject: orderlyStop, baseline: baselineSwitchover,
			goals: goals{baselineRatio: 1.5, lossless: true},
		},
		{
			name: "postmaster", title: "leader's postmaster killed", repetitions: 10,
			inject: killPostmaster, baseline: baselineRestart,
			goals: goals{baselineRatio: 1.5, lossless: true},
		},
		{
			name: "agent", title: "leader's agent killed, back after 3 s", repetitions: 10,
			proxy: true, inject: restartAgent,
			goals: goals{maxOutage: noOutage, lossless: true},
		},
		{
			name: "host-killed", title: "leader's host killed, ttl 30", repetitions: 5,
			inject: killHost,
			goals:  goals{median: 29 * time.Second},
		},
		{
			name: "host-cut", title: "leader's host cut off, ttl 30", repetitions: 5,
			localClient: true, inject: cutHost,
			goals: goals{median: 29 * time.Second},
		},
		{
			name: "dcs-10s", title: "store away for 10 s", repetitions: 5,
			inject: storeAway(10 * time.Second),
			goals:  goals{maxOutage: noOutage, lossless: true},
		},
		{
			name: "dcs-30s", title: "store away for 30 s", repetitions: 5,
			inject: storeAway(30 * time.Second),
			goals:  goals{lossless: true, maxResumeTime: 2 * time.Second, fenced: true},
		},
	}, linkTrials(), agentTrials(false), []trial{
		{
			name: "host-killed-low", title: "leader's host killed, ttl 5", repetitions: 5,
			lowTimeouts: true, inject: killHost,
			goals: goals{median: low + time.Second},
		},
		{
			name: "host-cut-low", title: "leader's host cut off, ttl 5", repetitions: 5,
			lowTimeouts: true, localClient: true, inject: cutHost,
			goals: goals{median: low + time.Second},
		},
	}, agentTrials(true))
}

func switchover(ctx context.Context, s *scenario) error {
	return s.play(ctx, fault.Fault{Begin: s.handOver})
}

func orderlyStop(ctx context.Context, s *scenario) error {
	return s.play(ctx, fault.AgentStopped, s.awaitFailover)
}

func killPostmaster(ctx context.Context, s *scenario) error {
	if s.b.side == sidePatroni { // it notices in its next loop, and tanist at once
		if err := s.spreadOverLoop(ctx); err != nil {
			return err
		}
	}
	return s.play(ctx, fault.PostmasterKilled)
}

func killHost(ctx context.Context, s *scenario) error {
	if err := s.spreadOverLoop(ctx); err != nil {
		return err
	}
	return s.play(ctx, fault.HostKilled, s.awaitFailover)
}

// cutHost keeps the host away until its old authority has certainly ended, so that two primaries
// would be seen.
func cutHost(ctx context.Context, s *scenario) error {
	if err := s.spreadOverLoop(ctx); err != nil {
		return err
	}
	return s.play(ctx, fault.HostCut, fault.AwaitSuccessor, s.until(s.ttl+3*time.Second))
}

func restartAgent(ctx context.Context, s *scenario) error {
	if err := s.play(ctx, fault.AgentKilled, s.until(3*time.Second)); err != nil {
		return err
	}
	return s.until(14*time.Second)(ctx, s.leader) // HAProxy needs 9 s to take a server out
}

func storeAway(d time.Duration) func(context.Context, *scenario) error {
	return func(ctx context.Context, s *scenario) error {
		return s.play(ctx, fault.StoreFrozen(), s.until(d), s.markReturn)
	}
}

// waitRecovered waits until all standbys stream again, and a little longer to record writes after
// the event.
func waitRecovered(ctx context.Context, s *scenario) error {
	if err := s.w.AwaitCommit(ctx); err != nil {
		return err
	}
	leader, err := s.b.waitHealthy(ctx)
	if err != nil {
		return err
	}
	s.leader = leader
	return harness.Sleep(ctx, 500*time.Millisecond)
}
