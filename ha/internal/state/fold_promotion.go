package state

import "github.com/tanist-ha/tanist/postgres"

// A new leader rewrites /sync before its promotion, which shuts the former leader out. That may be
// undone only if the server has provably taken no write. PostgreSQL removes standby.signal before
// it takes any (PostgreSQL source, StartupXLOG). So the proof is that the file is still there when
// all processes of the server are gone. pg_control proves nothing: it changes after the first
// write may have been taken.

// foldFailedPromotion looks for that proof when a server has ended that was told to promote.
func foldFailedPromotion(v *View) {
	l, last := &v.Local, v.LastTask
	if l.PromotionAsked == (postgres.Postmaster{}) || v.Lease.SyncBefore == nil || v.IsRunning() || v.Task != nil {
		return
	}
	switch {
	case last == nil || last.Task.Kind != postgres.TaskStop:
		l.Unswept = l.Unswept || l.Halted.IsZero() // pg_ctl may be starting the next server
	case last.Fault == nil && !l.Sent.Before(last.At) && l.Obs.Standby:
		l.PromotionAsked = postgres.Postmaster{}
	}
}

// foldStartAfterPromotion gives up that proof, as a start writes standby.signal again.
func foldStartAfterPromotion(v *View) {
	if v.MayHavePromoted() {
		v.Lease.forgetUnusedKey()
	}
	v.Local.PromotionAsked = postgres.Postmaster{}
}

// MayHavePromoted reports whether a server was told to promote, and nothing proves that it has not.
func (v *View) MayHavePromoted() bool {
	o := &v.Local.Obs
	endedInRecovery := !v.IsRunning() && o.Control != nil && o.Control.State == postgres.ControlShutDownInRecovery
	return (o.PromotionAsked || v.Local.PromotionAsked != postgres.Postmaster{}) && !endedInRecovery
}
