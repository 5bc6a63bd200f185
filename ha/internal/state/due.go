package state

import "time"

// Before reports whether now is before t. A rule that asks so need not say when it wants to be
// asked again: the rulebook notes each time that is still to come, and asks all rules anew at the
// first of them. So nothing that depends on the time alone is ever late, and a rule compares times
// with now by before only.
func (v *View) Before(now, t time.Time) bool {
	if !now.Before(t) {
		return false
	}
	// now may be a time that has passed, as where a rule asks what was true when something failed
	if t.Before(v.Due) && t.After(v.Now) {
		v.Due = t
	}
	return true
}

// HasAuthority reports whether the server may take writes now.
func (v *View) HasAuthority(now time.Time) bool {
	return !v.Lease.Auth.Sent.IsZero() && v.Before(now, v.Lease.Auth.End())
}
