package rules

import (
	"time"

	"github.com/tanist-ha/tanist/ha/internal/state"
)

// Failsafe mode (safety section 10): while the store is unreachable, a leader continues as long as
// every member of /failsafe accepts it. Its rules are in several sections: pulse (requests and
// replies), leader, failsafe (below) and vacant (keeping promises).

// failsafeRules apply to a leader that keeps running in failsafe mode. Its leader key has expired
// while the DCS was unreachable, but all other members have promised not to start an election. The
// rules acquire the leader key again when the DCS is back.
var failsafeRules = []Rule{
	{"failsafe.over", unlessPaused, failsafeOver},
	{"failsafe.read", unlessPaused, failsafeRead},
	{"failsafe.acquire", unlessPaused, failsafeAcquire},
}

func failsafeApplies(_ time.Time, v *state.View) (bool, string) {
	return v.Lease.State == state.LeasePromised, "this node is not running as the leader in failsafe mode"
}

// failsafeOver reads the DCS again, and stops relying on failsafe mode, when the server is down or
// the members' promises have expired.
func failsafeOver(now time.Time, v *state.View) Verdict {
	if v.LeadsByPromises(now) {
		return pass("all members have accepted this leader in failsafe mode")
	}
	return act("the leader key has expired: checking which member is the leader now", state.LoadCluster{})
}

// failsafeRead reads the DCS before the key is requested again: another member may hold it after
// all.
func failsafeRead(now time.Time, v *state.View) Verdict {
	switch {
	case !v.Store.Urgent && v.Session.ID != "":
		return pass("the DCS was read, and there is a session")
	case v.Store.Urgent:
		return act("the leader key has expired, and all members have accepted us in failsafe mode: checking whether "+
			"the key is still free",
			state.LoadCluster{})
	}
	return wait("the leader key has expired, and all members have accepted us in failsafe mode: opening a session " +
		"to acquire it again")
}

// failsafeAcquire takes the leader key again when the DCS is back: no other member starts an
// election while the promises last.
func failsafeAcquire(now time.Time, v *state.View) Verdict {
	const why = "the DCS is back, and no member has started an election: asking for the leader key again"
	return requestKey(why, acquireRequest(v))
}

// FailsafeUntil is when failsafe mode stops being active for this node.
func FailsafeUntil(v *state.View) time.Time {
	if v.Leads() && v.Lease.Auth.ByFailsafe {
		return v.Lease.Auth.End()
	}
	return v.Failsafe.Promise.Until
}
