package state

import (
	"time"

	"github.com/tanist-ha/tanist/dcs"
)

// RetryInterval is the pause between two attempts at an overdue renewal.
const RetryInterval = 100 * time.Millisecond

// MaxPublishDelay is how long a step of a leader change may delay the write of the member key.
const MaxPublishDelay = 5 * RetryInterval

// NewBudget computes the budget of a. At ttl 30 s, Rule is 25.6 s after a.Sent, Kill 29.6 s.
func NewBudget(a Authority, loopWait time.Duration) Budget {
	window := a.TTL
	stop := min(max(window/10, 300*time.Millisecond), 3*time.Second)
	drift := window/100 + 100*time.Millisecond
	b := Budget{End: a.Sent.Add(window), Stop: stop}
	b.Kill = b.End.Add(-drift)
	b.Quit = b.Kill.Add(-stop / 3)
	b.Fast = b.Kill.Add(-stop)
	b.Rule = b.Fast.Add(-stop / 3)
	b.Period = min(loopWait, b.Rule.Sub(a.Sent)*2/5)
	return b
}

// withStorePace adapts the renewal period to the store. Renewals come no later than the store
// requires. Where each one is slow by nature, two must fit before Rule. Half of the time stays free
// for other requests, even if a loop is shorter than a renewal: a leader that only renews sees no
// request, and can neither open its server nor hand over.
func withStorePace(b Budget, a Authority, p dcs.Pace) Budget {
	if p.Takes > 0 {
		timeout := RenewalTimeout(p)
		longest := max(b.Rule.Sub(a.Sent)-2*(timeout+RetryInterval), timeout)
		b.Period = min(max(b.Period, 2*timeout), longest)
	}
	if p.Every > 0 {
		b.Period = min(b.Period, p.Every)
	}
	return b
}

// RenewalTimeout is the time that a renewal needs to succeed: what it takes by nature, plus a
// quarter for the round trip.
func RenewalTimeout(p dcs.Pace) time.Duration { return p.Takes + p.Takes/4 }

// WatchdogBoundedAuthority is our authority, or as much of it as the watchdog leaves: the orderly
// demotion has to come before the machine's reset.
func (v *View) WatchdogBoundedAuthority() Authority {
	a := v.Lease.Auth
	if w := &v.Watchdog; w.State.Running && w.End.Before(a.End()) {
		a.TTL = max(w.End.Sub(a.Sent), 0)
	}
	return a
}
