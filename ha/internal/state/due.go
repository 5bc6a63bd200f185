package state

import "time"

// Before reports whether now is before t. If so, it records t in v.Due, and the rulebook evaluates
// all rules again at the earliest recorded time. Rules compare times with now only through Before,
// so they need no timers, and no decision that depends on time alone is late.
func (v *View) Before(now, t time.Time) bool {
	if !now.Before(t) {
		return false
	}
	// now may be in the past, for example when a rule checks what was true at a failure.
	if t.Before(v.Due) && t.After(v.Now) {
		v.Due = t
	}
	return true
}

// HasAuthority reports whether the server may take writes now.
func (v *View) HasAuthority(now time.Time) bool {
	return !v.Lease.Auth.Sent.IsZero() && v.Before(now, v.Lease.Auth.End())
}
