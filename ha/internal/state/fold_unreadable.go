package state

import (
	"time"

	"github.com/tanist-ha/tanist/postgres"
)

// foldUnreadable keeps the facts that still hold when the data directory cannot be read. Such an
// observation has no facts from files, and a missing standby.signal would mean "may write".
func foldUnreadable(now time.Time, v *View, old *LocalView) {
	l, o, before := &v.Local, &v.Local.Obs, &old.Obs
	switch {
	case !o.ReadTimedOut:
		l.Internal.SlowRead = time.Time{}
	case l.Internal.SlowRead.IsZero():
		l.Internal.SlowRead = now
	}
	isUnreadable := o.DataDir == postgres.DataDirUnreadable
	l.Internal.WasInProduction = isUnreadable && wasInProduction(old)
	if !isUnreadable || o.Postmaster == nil || before.Postmaster == nil || *o.Postmaster != *before.Postmaster {
		return
	}
	// Only a promotion takes a postmaster out of recovery (safety 5.5).
	o.PromotionAsked = o.PromotionAsked || before.PromotionAsked
	o.Standby = before.Standby && !hasLeftRecovery(before) && !hasLeftRecovery(o) && !v.PromotionPending()
}

func hasLeftRecovery(o *postgres.Observation) bool { return o.SQL != nil && !o.SQL.InRecovery }

// wasInProduction is inProduction for the last observation that could read the files.
func wasInProduction(l *LocalView) bool { return l.Internal.WasInProduction || inProduction(&l.Obs) }
