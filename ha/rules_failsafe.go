package ha

import "time"

// Failsafe mode (safety section 10): while the store is away, a leader whom every member of /failsafe still accepts goes on. Its rules
// stand in several sections: pulse (asking and answering), leader, failsafe (below) and vacant (keeping promises).

// failsafeRules apply to a leader whose key expired while the store was unreachable, and whose members have promised not to start an
// election.
var failsafeRules = []Rule{
	{"failsafe.over", failsafeOver},
	{"failsafe.read", failsafeRead},
	{"failsafe.acquire", failsafeAcquire},
}

func isPromised(_ time.Time, v *View) (bool, string) {
	return v.Lease.State == LeasePromised, "we do not lead on failsafe promises"
}

// failsafeOver stops leading on promises when the server is down or the promises have expired, and reads the store again.
func failsafeOver(now time.Time, v *View) Verdict {
	if v.promised(now) {
		return pass("failsafe promises replace the leader key")
	}
	return act("the leader key has expired: who leads?", LoadCluster{})
}

// failsafeRead reads the store before the key is asked for again: another may hold it after all.
func failsafeRead(now time.Time, v *View) Verdict {
	switch {
	case !v.Store.Urgent && v.Session.ID != "":
		return pass("the store was read, and there is a session")
	case v.Store.Urgent:
		return act("the leader key has expired, all members have accepted us since: is it still free?", LoadCluster{})
	}
	return wait("the leader key has expired, all members have accepted us since: opening a session for it")
}

// failsafeAcquire takes the leader key again when the store is back: nobody else races while the promises last.
func failsafeAcquire(now time.Time, v *View) Verdict {
	return act("the store is back, and all members have kept their promise: asking for the leader key again", v.acquire())
}
