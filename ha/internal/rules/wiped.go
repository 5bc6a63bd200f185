package rules

import (
	"strings"
	"time"

	"github.com/tanist-ha/tanist/ha/internal/state"
)

// wipedRules apply to a leader whose DCS was wiped, restored from a backup, or replaced by another
// one at the same address (safety 2.7). If the leader key is missing from such a DCS, that does not
// mean that another member has taken over, so the leader continues until its leader lease expires.
// It creates the leader key again only when all members that it knew have registered in the same
// DCS. Otherwise some members might still use the old DCS and elect a leader there, which would be
// split brain.
var wipedRules = []Rule{
	{"wiped.over", evenPaused, wipedOver},
	{"wiped.foreign", evenPaused, reportsFailure(wipedForeign)},
	{"wiped.members", evenPaused, wipedMembers},
	{"wiped.session", evenPaused, wipedSession},
	{"wiped.acquire", evenPaused, wipedAcquire},
}

// wipedApplies reports whether our authority comes from a store that has since been replaced.
func wipedApplies(_ time.Time, v *state.View) (bool, string) {
	return v.HoldsKey() && v.StoreChanged(), "the DCS that granted our leader lease was not wiped, restored or replaced"
}

// wipedOver reads the DCS when our leader lease has expired or the server can no longer accept
// writes. From then on the node trusts what the DCS shows.
func wipedOver(now time.Time, v *state.View) Verdict {
	if v.HasAuthority(now) && v.MayWrite() {
		return pass("our leader lease is still valid")
	}
	return act("our leader lease from the previous DCS has ended: reading the current DCS",
		state.LoadCluster{})
}

// wipedForeign keeps the primary running while the DCS of another cluster responds in place of
// ours, until our leader lease expires or our own DCS is back.
func wipedForeign(now time.Time, v *state.View) Verdict {
	if !v.StoreHasOtherCluster() {
		return pass("the DCS does not hold another cluster")
	}
	end := v.Budget().Rule
	return wait("the DCS now holds another cluster (%s, ours is %s): this node stays the primary until its leader "+
		"lease expires, unless the original DCS comes back",
		v.SystemID(), v.LocalSystemID()).until(end)
}

// wipedMembers waits until every previously known member has registered in this DCS, or an operator
// requests a failover to this node.
func wipedMembers(now time.Time, v *state.View) Verdict {
	missing := missingMembers(v)
	switch {
	case len(missing) == 0:
		return pass("all previously known members are present")
	case isFailoverCandidate(now, v):
		return pass("an operator named this node as leader")
	}
	end := v.Budget().Rule
	return wait("%s: staying primary until our leader lease expires; the leader key is created again when %s is "+
		"present, or when a failover to %s is requested",
		v.Changed.Why, strings.Join(missing, ", "), v.Self.Name).until(end)
}

// wipedSession renews the session in the new DCS until it is recent and outlasts the fence's
// deadline.
func wipedSession(now time.Time, v *state.View) Verdict {
	budget := state.NewBudget(state.Authority{Sent: v.Session.Kept, TTL: v.Session.TTL}, v.Settings.LoopWait)
	short := v.Session.ID != "" && budget.Kill.Before(v.Fence.Until)
	switch {
	case !sessionTooOld(now, v) && !short:
		return pass("the session in this DCS was renewed recently")
	case short && v.Before(now, v.Session.Sent.Add(time.Second)):
		return wait("the ttl was reduced: waiting until a session outlasts the fence's deadline")
	}
	return act(v.Changed.Why+": opening or renewing a session in the current DCS", keepSession(now, v))
}

// wipedAcquire creates the leader key in the new DCS. If a backup has brought back a key with our
// name, that has to expire first, unless its session is still ours.
func wipedAcquire(now time.Time, v *state.View) Verdict {
	if v.Store.Urgent {
		return act("checking whether this DCS has a leader key", state.LoadCluster{})
	}
	r := acquireRequest(v)
	r.Expect.IgnoreInitialize = false // to notice if another cluster is bootstrapped there meanwhile
	if i := v.Store.Cluster.Initialize; i != nil {
		r.Expect.InitializeCreated = i.Entry.Created
	}
	switch l := v.Store.Cluster.Leader; {
	case v.IsKeyFromEarlierRun(), l != nil && v.OtherLeader() == nil:
		r.Takeover = l
	case l != nil:
		return wait("%s, and has a leader key whose session cannot be renewed: staying primary until our leader "+
			"lease or that key expires",
			v.Changed.Why).until(v.Budget().Rule)
	}
	who := "all members are present"
	if len(missingMembers(v)) > 0 {
		who = "an operator named this node as leader"
	}
	return requestKey(v.Changed.Why+", and "+who+": creating the leader key again", r)
}
