package record

import "time"

// Countdown measures how long something that its owner changes with each renewal has stayed the
// same. It counts from when the mark was received, which is after its renewal was sent. A clock
// that stands still during a suspend only makes it late.
type Countdown struct {
	mark      string
	ttl       time.Duration
	since     time.Time
	restarted bool
}

// Observe starts the count if the mark is new.
func (c *Countdown) Observe(mark string, ttl time.Duration, now time.Time) {
	if mark != c.mark || c.since.IsZero() {
		*c = Countdown{mark: mark, ttl: ttl, since: now}
	}
}

// Answered starts the count again if the API server took no writes for a good part of the TTL. The
// owner could not renew either, and may be leading in failsafe mode. That happens once for a mark,
// so that a server that is always slow does not keep a dead leader.
func (c *Countdown) Answered(waited time.Duration, now time.Time) {
	if !c.since.IsZero() && !c.restarted && waited > c.ttl/4 {
		c.since, c.restarted = now, true
	}
}

// End returns when the mark expires. ok is false if another mark was observed last.
func (c *Countdown) End(mark string) (end time.Time, ok bool) {
	return c.since.Add(c.ttl), mark == c.mark && !c.since.IsZero()
}
