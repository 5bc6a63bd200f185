package rules

import (
	"strings"
	"time"

	"github.com/tanist-ha/tanist/ha/internal/state"
)

// wipedRules apply to a leader whose store was wiped, restored from a backup, or replaced by
// another one behind the same address (safety 2.7). A missing key there does not mean that another
// member took it. The leader continues until its authority ends. It creates the key again only when
// all members that it last knew have appeared in the same store: two live stores must not both get
// a leader.
var wipedRules = []Rule{
	{"wiped.over", evenPaused, wipedOver},
	{"wiped.foreign", evenPaused, reportsFailure(wipedForeign)},
	{"wiped.members", evenPaused, wipedMembers},
	{"wiped.session", evenPaused, wipedSession},
	{"wiped.acquire", evenPaused, wipedAcquire},
}

// wipedApplies reports whether our authority comes from a store that has since been replaced.
func wipedApplies(_ time.Time, v *state.View) (bool, string) {
	return v.HoldsKey() && v.StoreChanged(), "the store is the one that our authority came from"
}

// wipedOver reads the store when our authority has ended, or nothing is left to protect: the node
// then trusts what the store shows.
func wipedOver(now time.Time, v *state.View) Verdict {
	if v.HasAuthority(now) && v.MayWrite() {
		return pass("our authority is still valid")
	}
	return act("our authority from the previous store has ended: reading the store that answers now",
		state.LoadCluster{})
}

// wipedForeign keeps leading while the store of another cluster answers, until our authority ends
// or our own store is back.
func wipedForeign(now time.Time, v *state.View) Verdict {
	if !v.StoreHasOtherCluster() {
		return pass("the store knows no other cluster than ours")
	}
	end := v.Budget().Rule
	return wait("the store that answers now holds another cluster (%s, ours is %s): "+
		"still leading on the last confirmation from our own store, which must come back",
		v.SystemID(), v.LocalSystemID()).until(end)
}

// wipedMembers waits until each member that we last knew has announced itself in this store, or an
// operator names us in a failover.
func wipedMembers(now time.Time, v *state.View) Verdict {
	missing := missingMembers(v)
	switch {
	case len(missing) == 0:
		return pass("all previously known members are present")
	case isFailoverCandidate(now, v):
		return pass("an operator named this node as leader")
	}
	end := v.Budget().Rule
	return wait("%s: still leading until our authority ends; "+
		"the leader key is created again when %s is present, or when a failover to %s is requested",
		v.Changed.Why, strings.Join(missing, ", "), v.Self.Name).until(end)
}

// wipedSession renews the session in the new store until it is recent and outlasts the fence's
// deadline.
func wipedSession(now time.Time, v *state.View) Verdict {
	budget := state.NewBudget(state.Authority{Sent: v.Session.Kept, TTL: v.Session.TTL}, v.Settings.LoopWait)
	short := v.Session.ID != "" && budget.Kill.Before(v.Fence.Until)
	switch {
	case !sessionTooOld(now, v) && !short:
		return pass("the session in this store was renewed recently")
	case short && v.Before(now, v.Session.Sent.Add(time.Second)):
		return wait("the ttl was reduced: waiting until a session outlasts the fence's deadline")
	}
	return act(v.Changed.Why+": opening or renewing a session in the store that answers now", keepSession(now, v))
}

// wipedAcquire creates the leader key in the new store. If a backup has brought back a key with our
// name, that has to expire first, unless its session is still ours.
func wipedAcquire(now time.Time, v *state.View) Verdict {
	if v.Store.Urgent {
		return act("does this store know a leader?", state.LoadCluster{})
	}
	r := acquireAction(v).Request
	r.Expect.IgnoreInitialize = false // to notice if another cluster is bootstrapped there meanwhile
	if i := v.Store.Cluster.Initialize; i != nil {
		r.Expect.InitializeCreated = i.Entry.Created
	}
	switch l := v.Store.Cluster.Leader; {
	case v.IsKeyFromEarlierRun(), l != nil && v.OtherLeader() == nil:
		r.Takeover = l
	case l != nil:
		return wait("%s, and has a leader key whose session cannot be renewed: "+
			"still leading until our authority ends, or that key expires", v.Changed.Why).until(v.Budget().Rule)
	}
	who := "all members are present"
	if len(missingMembers(v)) > 0 {
		who = "an operator named this node as leader"
	}
	return act(v.Changed.Why+", and "+who+": creating the leader key again", state.AcquireKey{Request: r})
}
