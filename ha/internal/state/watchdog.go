package state

// WatchdogBoundedAuthority is our authority, or as much of it as the watchdog leaves: the orderly demotion has to
// come before the machine's reset.
func (v *View) WatchdogBoundedAuthority() Authority {
	a := v.Lease.Auth
	if w := &v.Watchdog; w.State.Running && w.End.Before(a.End()) {
		a.TTL = max(w.End.Sub(a.Sent), 0)
	}
	return a
}
