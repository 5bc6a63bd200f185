//go:build linux

package failover

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/harness"
	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/writers"
)

// scenario is the state of one repetition of a trial.
type scenario struct {
	b         *bench
	c         *testcluster.Cluster
	w         *writers.Workload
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

// awaitCommit waits for the next commit. It sends nothing, while the other waits poll servers and
// agents, which would take CPU time from their recovery.
func (s *scenario) awaitCommit(ctx context.Context) error {
	now := s.w.Since() + 10*time.Millisecond // a commit from before the fault may still be on its way
	if err := harness.Poll(ctx, 20*time.Millisecond, func() bool { return s.w.Newest() > now }); err != nil {
		return fmt.Errorf("wait for a commit: %w", err)
	}
	return nil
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
	s.markFault()
	if err := s.c.Switchover(ctx, s.leader, s.candidate); err != nil {
		return err
	}
	return waitRecovered(ctx, s)
}

func orderlyStop(ctx context.Context, s *scenario) error {
	s.markFault()
	if err := s.leader.Stop(ctx); err != nil {
		return err
	}
	return restartOldLeader(ctx, s)
}

func killPostmaster(ctx context.Context, s *scenario) error {
	if s.b.side == sidePatroni { // it notices in its next loop, and tanist at once
		if err := s.spreadOverLoop(ctx); err != nil {
			return err
		}
	}
	s.markFault()
	if err := s.leader.KillPostmaster(); err != nil {
		return err
	}
	return waitRecovered(ctx, s)
}

func killHost(ctx context.Context, s *scenario) error {
	if err := s.spreadOverLoop(ctx); err != nil {
		return err
	}
	s.markFault()
	if err := s.leader.KillHost(ctx); err != nil {
		return err
	}
	return restartOldLeader(ctx, s)
}

// restartOldLeader waits for a new leader, and then starts the old one.
func restartOldLeader(ctx context.Context, s *scenario) error {
	if err := s.awaitCommit(ctx); err != nil {
		return err
	}
	if _, err := s.c.WaitLeader(ctx, s.leader); err != nil {
		return err
	}
	if err := s.leader.Start(); err != nil {
		return err
	}
	return waitRecovered(ctx, s)
}

// cutHost keeps the host away until its old authority has certainly ended, so that two primaries
// would be seen.
func cutHost(ctx context.Context, s *scenario) error {
	if err := s.spreadOverLoop(ctx); err != nil {
		return err
	}
	s.markFault()
	if err := s.leader.Partition(); err != nil {
		return err
	}
	if _, err := s.c.WaitLeader(ctx, s.leader); err != nil {
		return err
	}
	if err := sleepUntil(ctx, s.w, s.faultAt+s.ttl+3*time.Second); err != nil {
		return err
	}
	if err := s.leader.Heal(); err != nil {
		return err
	}
	return waitRecovered(ctx, s)
}

func restartAgent(ctx context.Context, s *scenario) error {
	s.markFault()
	if err := s.leader.KillAgent(ctx); err != nil {
		return err
	}
	if err := sleepUntil(ctx, s.w, s.faultAt+3*time.Second); err != nil {
		return err
	}
	if err := s.leader.Start(); err != nil {
		return err
	}
	if err := waitRecovered(ctx, s); err != nil {
		return err
	}
	return sleepUntil(ctx, s.w, s.faultAt+14*time.Second) // HAProxy needs 9 s to take a server out
}

// storeAway freezes the store: connections stay open, requests get no response, and leases expire.
func storeAway(d time.Duration) func(context.Context, *scenario) error {
	return func(ctx context.Context, s *scenario) error {
		s.markFault()
		if err := s.c.Store.Freeze(); err != nil {
			return err
		}
		err := sleepUntil(ctx, s.w, s.faultAt+d)
		s.returnedAt = s.w.Since()
		if thaw := s.c.Store.Thaw(); err == nil {
			err = thaw
		}
		if err != nil {
			return err
		}
		return waitRecovered(ctx, s)
	}
}

// waitRecovered waits until all standbys stream again, and a little longer to record writes after
// the event.
func waitRecovered(ctx context.Context, s *scenario) error {
	if err := s.awaitCommit(ctx); err != nil {
		return err
	}
	leader, err := s.b.waitHealthy(ctx)
	if err != nil {
		return err
	}
	s.leader = leader
	return sleepUntil(ctx, s.w, s.w.Since()+500*time.Millisecond)
}

// sleepUntil waits until the workload's clock reaches at.
func sleepUntil(ctx context.Context, w *writers.Workload, at time.Duration) error {
	return harness.Sleep(ctx, at-w.Since())
}
