package state

import "time"

// Authority is the right to let the local server acknowledge commits (safety section 1). The zero
// value is none.
type Authority struct {
	Sent time.Time // the moment before the confirming request was first sent
	// TTL is that of the session that the leader key is bound to. In failsafe mode it is what every
	// member has promised.
	TTL time.Duration
	// ByFailsafe says that it rests on the promises of all members of /failsafe, and not on the
	// leader key (safety section 10).
	ByFailsafe bool `json:",omitempty"`
	// ByPause says that the cluster is in maintenance mode and this server its primary: it has no
	// end of its own.
	ByPause bool `json:",omitempty"`
}

// End is when the authority is over if nothing renews it.
func (a Authority) End() time.Time { return a.Sent.Add(a.TTL) }

// Holds reports whether it is in effect at now.
func (a Authority) Holds(now time.Time) bool {
	return a.ByPause || !a.Sent.IsZero() && now.Before(a.End())
}
