package nodeapi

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

// Budget divides one term of authority (safety section 4). Rules demote cleanly at Rule; the fence
// sends SIGINT at Fast, SIGQUIT at Quit, and kills at Kill; nothing may acknowledge after End.
type Budget struct {
	Rule, Fast, Quit, Kill, End time.Time
	Stop                        time.Duration // what a stop may take
	Period                      time.Duration // between two renewals
}

// Order returns the deadlines of b that the fence enforces.
func (b Budget) Order() FenceOrder { return FenceOrder{Fast: b.Fast, Quit: b.Quit, Kill: b.Kill} }
