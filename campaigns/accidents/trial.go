//go:build linux

package accidents

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/harness"
	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/fault"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/writers"
)

// trial is what RunTTL does to each cluster.
type trial struct {
	Rounds, LossPercent int
	Duration, DiskDelay time.Duration
}

// trialResult has its times in seconds.
type trialResult struct {
	Outages      []float64 // of the lost hosts
	Failovers    int       // while the network and the disks were bad
	LongestPause float64   // in the same period
}

// playTrial measures one ttl on a new cluster. It always keeps the logs, which explain the figures.
func playTrial(ctx context.Context, j job) (r trialResult, err error) {
	s, err := newScenario(ctx, j, cell{group: ordinary, target: primary})
	if err != nil {
		return r, err
	}
	defer s.Close()
	defer func() { err = errors.Join(err, s.saveLogs()) }()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if err := s.setUp(ctx); err != nil {
		return r, err
	}
	for round := range j.Trial.Rounds {
		outage, err := s.loseHost(ctx, float64(round)/float64(j.Trial.Rounds))
		if err != nil {
			return r, fmt.Errorf("lose the primary's host, round %d: %w", round+1, err)
		}
		fmt.Fprintf(os.Stderr, "ttl %s: lost host %d: %.1f s\n", s.ttl(), round+1, outage.Seconds())
		r.Outages = append(r.Outages, outage.Seconds())
	}
	t, err := s.degrade(ctx)
	if err != nil {
		return r, err
	}
	s.ledger.Finish()
	_, longest := t.pauses(s.ledger.All(), noPause)
	r.Failovers, r.LongestPause = t.promotions(s.ledger.All()), longest.Seconds()
	_, err = s.ledger.OneWriter()
	return r, err
}

// loseHost returns the outage, once the cluster is at rest again. phase, from 0 to 1, spreads the
// rounds over the time between two renewals of the leader lease.
func (s *scenario) loseHost(ctx context.Context, phase float64) (time.Duration, error) {
	ctx, cancel := harness.WithTimeout(ctx, s.timeout())
	defer cancel()
	if err := harness.Sleep(ctx, time.Duration(phase*float64(harness.GeneratedLoopWait))); err != nil {
		return 0, err
	}
	t := timeline{began: s.ledger.Since()}
	err := fault.PowerCut.During(ctx, s.primary, func(ctx context.Context, lost *testcluster.Node) error {
		return harness.Poll(ctx, 100*time.Millisecond, func() bool { return s.writer() != lost })
	})
	if t.ended = s.ledger.Newest(); err != nil {
		return 0, err
	}
	outage, _ := t.pauses(s.ledger.All(), noPause)
	return outage, s.awaitRest(ctx)
}

// degrade makes the network and the disks of all hosts bad for the trial's duration.
func (s *scenario) degrade(ctx context.Context) (t timeline, err error) {
	trial := s.job.Trial
	loss := fault.PacketsLost(trial.LossPercent)
	network := fault.Fault{Begin: on(s.Nodes, loss.Begin), End: on(s.Nodes, loss.End)}
	disks := fault.Everywhere(fault.VolumeSlow(trial.DiskDelay))
	fmt.Fprintf(os.Stderr, "ttl %s: the network and the disks are bad for %s\n", s.ttl(), trial.Duration)
	t.began = s.ledger.Since()
	err = network.During(ctx, s.primary, func(ctx context.Context, n *testcluster.Node) error {
		return disks.During(ctx, n, fault.Wait(trial.Duration))
	})
	t.ended = s.ledger.Since()
	return t, err
}

// promotions counts the new timelines that have acknowledged a commit since the beginning.
func (t timeline) promotions(acks []writers.Ack) (count int) {
	newest := 0
	for _, a := range acks {
		if a.Timeline > newest && a.Got > t.began {
			count++
		}
		newest = max(newest, a.Timeline)
	}
	return count
}
