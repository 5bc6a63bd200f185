package state

import "github.com/tanist-ha/tanist/postgres"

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
