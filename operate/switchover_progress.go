package operate

import (
	"context"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/internal/cluster/overview"
)

// phaseInterval is how often the leader is asked what it does. A quicker change reports no phase.
const phaseInterval = 3 * time.Second

// sendAndWatch is send, and reports the phases of the leader meanwhile. After such a long change it
// also says how much of that time was an outage.
func (c leaderChange) sendAndWatch(ctx context.Context, keys dcs.Cluster) (message string, err error) {
	leader, ok := memberNamed(keys, keys.LeaderName())
	if !ok || c.Progress == nil || !c.At.IsZero() {
		return c.send(ctx, keys)
	}
	pending, answered := context.WithCancel(context.WithoutCancel(ctx))
	go func() {
		defer answered()
		message, err = c.send(ctx, keys)
	}()
	for last := ""; ; {
		select {
		case <-pending.Done():
			if err == nil && last != "" {
				c.reportOutage(ctx, leader)
			}
			return message, err
		case <-time.After(phaseInterval):
		}
		if says := c.client.Poll(pending, []dcs.Member{leader})[0].Says; says != "" && says != last {
			last = says
			c.report().printf(Step, leader.Name, "%s: %s", leader.Name, last)
		}
	}
}

// reportOutage reports the event that the new leader writes right after its promotion. If that is
// late, the events have the figures.
func (c leaderChange) reportOutage(ctx context.Context, former dcs.Member) {
	_, _, _ = c.awaitKeys(ctx, time.Second, func(now dcs.Cluster) bool {
		if len(now.Events) == 0 {
			return false
		}
		e := now.Events[len(now.Events)-1]
		stop, isKnown := overview.StopOf(e)
		if !isKnown || e.Former != former.Name || e.Leader != now.LeaderName() {
			return false
		}
		c.report().printf(Step, "", "Without writes for %s, of which the stop of %s took %s",
			overview.OutageOf(e), e.Former, stop.Round(10*time.Millisecond))
		return true
	})
}
