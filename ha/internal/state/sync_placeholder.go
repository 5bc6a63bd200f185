package state

// No commit waits for a standby until the checkpointer has read that synchronous_standby_names is
// not empty, and a restartpoint can keep it from reading for minutes. So a standby that needs a
// list for its promotion has one in advance (safety 15.6).

// StandbyPlaceholder is that list. No standby has this name, so it acknowledges nothing.
const StandbyPlaceholder = "__tanist_standby_placeholder__"

// ShowsPlaceholder reports whether our server is a standby that uses that list.
func (v *View) ShowsPlaceholder() bool {
	return v.IsStandby() && v.Local.Obs.SQL.SynchronousStandbyNames == StandbyPlaceholder
}
