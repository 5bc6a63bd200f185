//go:build linux

package soak

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/harness"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/setups"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/writers"
)

// Timely is the point that a cell misses if its outage was too long, and nothing else was wrong.
const Timely setups.Point = "timely"

// outageLimit is how long the application behind HAProxy may go without a commit. The one with a
// host list is not timed, because its own timeouts decide how long it waits for a lost host.
// All times are those of the ledger.
type outageLimit struct {
	from, longest time.Duration
	// excused are the waits that the guarantees require, and times in which no host had power.
	excused []interval
}

type interval struct{ from, until time.Duration }

// limitOutage applies from now until the cluster has healed. Without it a round has no limit.
func (c *cluster) limitOutage(longest time.Duration) {
	c.round.limit = &outageLimit{from: c.Ledger.Since(), longest: longest}
}

// excuseSince leaves the time from then until now out of any outage.
func (c *cluster) excuseSince(then time.Duration) {
	c.round.limit.excused = append(c.round.limit.excused, interval{then, c.Ledger.Since()})
}

// measure returns the longest time without a commit until now, less what was excused.
func (l *outageLimit) measure(acks []writers.Ack, now time.Duration) (longest time.Duration) {
	last := l.from
	reach := func(next time.Duration) {
		gap := next - last
		for _, i := range l.excused {
			gap -= max(min(i.until, next)-max(i.from, last), 0)
		}
		last, longest = next, max(longest, gap)
	}
	for _, a := range acks {
		if a.Writer == proxyWriter && a.Got > last {
			reach(a.Got)
		}
	}
	reach(now)
	return longest
}

// checkOutage records the outage in the round.
func (c *cluster) checkOutage() error {
	l := c.round.limit
	if l == nil {
		return nil
	}
	if c.round.outage = l.measure(c.Ledger.All()[c.round.firstAck:], c.Ledger.Since()); c.round.outage > l.longest {
		return fmt.Errorf("no commit through HAProxy for %v; the limit is %v", c.round.outage.Round(time.Second/10),
			l.longest)
	}
	return nil
}

// proxyCommitsWithin waits for a commit that is sent from now on, and reports whether one came.
func (c *cluster) proxyCommitsWithin(ctx context.Context, d time.Duration) bool {
	ctx, cancel := context.WithTimeout(ctx, d)
	defer cancel()
	for now := c.Ledger.Since(); harness.Sleep(ctx, 200*time.Millisecond) == nil; {
		if _, isMissing := c.applicationsWithoutCommit(now)[proxyWriter]; !isMissing {
			return true
		}
	}
	return false
}

// awaitServiceOrWait is called while a fault lasts. Commits must return, unless the guarantees
// allow a wait. In that case list must explain the outage, and the caller excuses it after the
// repair. A late return is no error here, because checkOutage tells it from one that never comes.
func (c *cluster) awaitServiceOrWait(ctx context.Context, mayWait bool) (isWaiting bool, err error) {
	if !mayWait {
		if patience := 3 * max(c.round.limit.longest, c.ttl); !c.proxyCommitsWithin(ctx, patience) {
			c.listExplainsOutage(ctx) // for the diary
			return false, fmt.Errorf("no commit for %v, although the guarantees require no wait", patience)
		}
		return false, nil
	}
	err = c.awaiting("commits, or a finding that says why they wait", func(ctx context.Context) error {
		if c.proxyCommitsWithin(ctx, probeInterval) {
			return nil
		}
		if isWaiting = c.listExplainsOutage(ctx); !isWaiting {
			return errors.New("there is neither")
		}
		c.round.count("wait that the guarantees require")
		return nil
	})(ctx)
	return isWaiting, err
}
