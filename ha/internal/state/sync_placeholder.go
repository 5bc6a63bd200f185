package state

import "github.com/tanist-ha/tanist/postgres"

// No commit waits for a standby until the checkpointer has read that synchronous_standby_names is
// not empty, and a restartpoint can keep it from reading for minutes. So a standby that needs a
// list for its promotion has one in advance (safety 15.6).

// StandbyPlaceholder is that list. No standby has this name, so it acknowledges nothing.
const StandbyPlaceholder = "__tanist_standby_placeholder__"

// ShowsPlaceholder reports whether our server is a standby that uses that list.
func (v *View) ShowsPlaceholder() bool {
	return v.IsStandby() && v.Local.Obs.SQL.SynchronousStandbyNames == StandbyPlaceholder
}

// foldPlaceholderObserved records whether all processes of our standby have either the placeholder
// or the one value that we have set since.
func foldPlaceholderObserved(v *View) {
	o := &v.Local.Obs
	if o.SQL == nil || o.Postmaster == nil {
		return
	}
	switch shown := o.SQL.SynchronousStandbyNames; {
	case !o.SQL.InRecovery || shown != StandbyPlaceholder && shown != v.Sync.Value:
		v.Internal.PlaceholderOf = postgres.Postmaster{}
	case v.Sync.Value == StandbyPlaceholder && v.SyncPhase() == SyncInForce:
		v.Internal.PlaceholderOf = *o.Postmaster
	}
}

// foldPlaceholderReplaced is called before our value changes.
func foldPlaceholderReplaced(v *View, next SetSyncNames) {
	if v.Sync.Value != StandbyPlaceholder || !next.Managed || next.Value == "" {
		v.Internal.PlaceholderOf = postgres.Postmaster{}
	}
}

// followsPlaceholder reports whether our value has directly replaced the placeholder in force.
func followsPlaceholder(v *View) bool {
	return v.IsStandby() && v.Internal.PlaceholderOf == *v.Local.Obs.Postmaster
}
