package rules

import (
	"time"

	"github.com/tanist-ha/tanist/ha/internal/state"
)

// Failsafe mode (safety section 10): while the store is unreachable, a leader continues as long as
// every member of /failsafe accepts it. Its rules are in several sections: pulse (requests and
// replies), leader, failsafe (below) and vacant (keeping promises).

// failsafeRules apply to a leader whose key expired while the store was unreachable, and whose
// members have promised not to start an election.
var failsafeRules = []Rule{
	{"failsafe.over", unlessPaused, failsafeOver},
	{"failsafe.read", unlessPaused, failsafeRead},
	{"failsafe.acquire", unlessPaused, failsafeAcquire},
}

func failsafeApplies(_ time.Time, v *state.View) (bool, string) {
	return v.Lease.State == state.LeasePromised, "we do not lead on failsafe promises"
}

// failsafeOver stops leading on promises when the server is down or the promises have expired, and
// reads the store again.
func failsafeOver(now time.Time, v *state.View) Verdict {
	if v.LeadsByPromises(now) {
		return pass("failsafe promises replace the leader key")
	}
	return act("the leader key has expired: who leads?", state.LoadCluster{})
}

// failsafeRead reads the store before the key is requested again: another member may hold it after
// all.
func failsafeRead(now time.Time, v *state.View) Verdict {
	switch {
	case !v.Store.Urgent && v.Session.ID != "":
		return pass("the store was read, and there is a session")
	case v.Store.Urgent:
		return act("the leader key has expired, all members have accepted us since: is it still free?",
			state.LoadCluster{})
	}
	return wait("the leader key has expired, all members have accepted us since: opening a session for it")
}

// failsafeAcquire takes the leader key again when the store is back: no other member starts an
// election while the promises last.
func failsafeAcquire(now time.Time, v *state.View) Verdict {
	return act("the store is back, and all members have kept their promise: asking for the leader key again",
		acquireAction(v))
}

// FailsafeUntil is when failsafe mode stops being active for this node.
func FailsafeUntil(v *state.View) time.Time {
	if v.Leads() && v.Lease.Auth.ByFailsafe {
		return v.Lease.Auth.End()
	}
	return v.Failsafe.Promise.Until
}
