package rules

import (
	"slices"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/state"
)

// wipedRules apply to a leader whose store was wiped, restored from a backup, or replaced by
// another one behind the same address (safety 2.7). A missing key there does not mean that another
// member took it. The leader continues until its authority ends. It creates the key again only when
// all members that it last knew have appeared in the same store: two live stores must not both get
// a leader.
var wipedRules = []Rule{
	{"wiped.over", wipedOver},
	{"wiped.foreign", reportsFailure(wipedForeign)},
	{"wiped.members", wipedMembers},
	{"wiped.session", wipedSession},
	{"wiped.acquire", wipedAcquire},
}

// wiped reports whether we lead by the word of a store that is not there any more.
func wiped(_ time.Time, v *state.View) (bool, string) {
	return v.HoldsKey() && v.StoreChanged(), "the store is the one that our authority came from"
}

// wipedOver reads the store when our authority has ended, or nothing is left to protect: the node
// then trusts what the store shows.
func wipedOver(now time.Time, v *state.View) Verdict {
	if v.HasAuthority(now) && v.MayWrite() {
		return pass("our authority is still valid")
	}
	return act("our authority from the previous store has ended: reading the store that answers now", state.LoadCluster{})
}

// wipedForeign keeps leading while the store of another cluster answers, until our authority ends
// or our own store is back.
func wipedForeign(now time.Time, v *state.View) Verdict {
	if !v.StoreHasOtherCluster() {
		return pass("the store knows no other cluster than ours")
	}
	end := v.Budget().Rule
	return wait("the store that answers now holds another cluster (%s, ours is %s): still leading on the last confirmation from our own store, which must come back",
		v.SystemID(), v.LocalSystemID()).until(end)
}

// wipedMembers waits until each member that we last knew has announced itself in this store, or an
// operator names us in a failover.
func wipedMembers(now time.Time, v *state.View) Verdict {
	missing := missingMembers(v)
	switch {
	case len(missing) == 0:
		return pass("all previously known members are present")
	case named(now, v):
		return pass("an operator named this node as leader")
	}
	end := v.Budget().Rule
	return wait("%s: still leading until our authority ends; the leader key is created again when %s is present, or when a failover to %s is requested",
		v.Changed.Why, strings.Join(missing, ", "), v.Self.Name).until(end)
}

// wipedSession renews the session in the new store until it is recent and outlasts the fence's
// deadline.
func wipedSession(now time.Time, v *state.View) Verdict {
	short := v.Session.ID != "" && state.NewBudget(state.Authority{Sent: v.Session.Kept, TTL: v.Session.TTL}, v.Settings.LoopWait).Kill.Before(v.Fence.Until)
	switch {
	case !sessionTooOld(now, v) && !short:
		return pass("the session in this store was renewed recently")
	case short && v.Before(now, v.Session.Sent.Add(time.Second)):
		return wait("the ttl was reduced: waiting until a session outlasts the fence's deadline")
	}
	return act(v.Changed.Why+": opening or renewing a session in the store that answers now", keepSession(now, v))
}

// wipedAcquire creates the leader key in the new store.
func wipedAcquire(now time.Time, v *state.View) Verdict {
	if v.Store.Urgent {
		return act("does this store know a leader?", state.LoadCluster{})
	}
	r := acquire(v).Request
	r.Expect.IgnoreInitialize = false // whoever founds another cluster there meanwhile is not overlooked
	if i := v.Store.Cluster.Initialize; i != nil {
		r.Expect.InitializeCreated = i.Entry.Created
	}
	if v.IsKeyFromEarlierRun() {
		r.Takeover = v.Store.Cluster.Leader
	}
	who := "all members are present"
	if len(missingMembers(v)) > 0 {
		who = "an operator named this node as leader"
	}
	return act(v.Changed.Why+", and "+who+": creating the leader key again", state.AcquireKey{Request: r})
}

// lastLeaders waits, if this node has followed what happened in the old store, until everybody whom
// the old store knew, or who has announced himself in this one, answers that he is not writable.
// The last leader's word alone would do if it were known who that is: somebody who was away may not
// have heard of the last one.
func lastLeaders(v *state.View, now, end time.Time) Verdict {
	if v.Changed.Blind {
		return wait("%s, and we had no contact with it for a while before: the last leader may be alive", v.Changed.Why).until(end)
	}
	silent := ""
	for _, name := range everybody(v) {
		m, p := lastKnown(v, name), v.Peers[name]
		asked := !p.AskedAt.Before(v.Changed.Since)
		switch {
		case asked && writesNoMore(&p.Answer):
			continue
		case m != nil && p.Asking == 0 && (!asked || !v.Before(now, p.At.Add(time.Second))):
			return act(v.Changed.Why+": is "+name+" writable?", state.PollPeer{Member: *m})
		}
		silent = name
	}
	if silent == "" && len(v.Changed.Leaders) > 0 {
		return pass("all members known to the old store answer that they are not writable")
	}
	if silent == "" {
		return wait("%s: the last leader may be alive", v.Changed.Why).until(end)
	}
	return wait("%s: %s may be writable", v.Changed.Why, silent).until(end)
}

// everybody names the other members of the old store and of this one, and whoever may have led.
func everybody(v *state.View) []string {
	names := slices.Clone(v.Changed.Leaders)
	for _, list := range [][]dcs.Member{v.Changed.Known, v.Store.Cluster.Members} {
		for i := range list {
			names = append(names, list[i].Name)
		}
	}
	slices.Sort(names)
	names = slices.Compact(names)
	return slices.DeleteFunc(names, func(name string) bool { return name == v.Self.Name })
}

// lastKnown is a member as the old store showed it, or as this one does; nil: nobody knows it.
func lastKnown(v *state.View, name string) *dcs.Member {
	if m := state.FindMember(&v.Store.Cluster, name); m != nil {
		return m
	}
	for i := range v.Changed.Known {
		if m := &v.Changed.Known[i]; m.Name == name {
			return m
		}
	}
	return nil
}

// missingMembers lists the members of the old store that have not announced themselves in this one.
// A key that lives on from a backup does not count, nor did one without a session before.
func missingMembers(v *state.View) []string {
	var names []string
	for _, was := range v.Changed.Known {
		if was.Name == v.Self.Name || was.Meta.Session == "" {
			continue
		}
		is := state.FindMember(&v.Store.Cluster, was.Name)
		if is == nil || is.Meta.Session == "" || (is.Meta.Session == was.Meta.Session && !storeIsBack(v)) {
			names = append(names, was.Name)
		}
	}
	return names
}

// storeIsBack reports whether the store in which we knew the cluster answers again, as it was.
func storeIsBack(v *state.View) bool {
	c := &v.Store.Cluster
	return c.StoreID != "" && c.StoreID == v.Changed.StoreID && c.Version >= v.Changed.Version
}

// named reports whether an operator asks for a failover to us.
func named(now time.Time, v *state.View) bool {
	f := v.Store.Cluster.Failover
	return v.RequestDue(now, f) && f.Leader == "" && f.Candidate == v.Self.Name
}
