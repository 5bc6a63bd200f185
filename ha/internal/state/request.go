package state

import (
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/postgres"
)

// RequestDue reports whether a request is to be carried out now: one that is scheduled is, from its
// time on.
func (v *View) RequestDue(now time.Time, f *dcs.Failover) bool {
	return f != nil && (f.ScheduledAt == nil || !v.Before(now, *f.ScheduledAt))
}

// SameTimeline reports whether a standby on timeline a may be receiving the log of a primary on
// timeline b. One on another branch may well have a longer log, and never gets the rows of this
// one. Zero is unknown.
func SameTimeline(a, b postgres.Timeline) bool { return a == b || a == 0 || b == 0 }
