package ha

import (
	"maps"
	"slices"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/postgres"
)

// FailsafeAsk is what a leader says of itself when it asks others to accept it: the body of POST /failsafe.
type FailsafeAsk struct {
	Name    string            `json:"name"`
	ConnURL string            `json:"conn_url"`
	APIURL  string            `json:"api_url"`
	Slots   map[string]uint64 `json:"slots"` // positions of its replication slots
}

// FailsafeAnswer is what one member said to that, or that it did not.
type FailsafeAnswer struct {
	Name     string
	Accepted bool
	Problem  string        `json:",omitempty"` // why not
	Promise  time.Duration `json:",omitempty"` // how long the member will not race, counted from its answer; 0: it did not say (Patroni)
	LSN      postgres.LSN  `json:",omitempty"` // its position; 0: it did not say
}

// FailsafeView is failsafe mode as seen by this node: what it has to ask while it leads, and what it has promised to another.
type FailsafeView struct {
	Members map[string]string // /failsafe as last read, or as written for certain: names and their api_url; empty: there is none
	Doubt   map[string]string // members of a write of unknown outcome: they may be in it, too
	DoubtAt time.Time         // when that write was last tried
	Writing map[string]string // by the renewal in progress; nil: nothing
	Asked   map[string]string // by the round in progress
	Failed  time.Time         // when a round failed; zero after one in which all accepted
	Problem string            // and why
	Promise Promise           // the last one that this node made

	// Reached are the positions that members gave when they last accepted us as their leader.
	Reached map[string]postgres.LSN `json:",omitempty"`
}

// Promise is this node's promise to stay out of elections while another leads by failsafe mode. It is timed by this node's clock.
type Promise struct {
	To    string
	Until time.Time
	Slots map[string]uint64 `json:",omitempty"` // positions of the replication slots there, for ours to follow
}

// leads reports whether there is authority to lose: the leader key is ours, as far as the store has said, or the promises stand in for it.
func (v *View) leads() bool { return v.Lease.State == LeaseHeld || v.Lease.State == LeasePromised }

// promised reports whether the promises stand in for a leader key that has expired, and the server still needs them.
func (v *View) promised(now time.Time) bool {
	return v.Lease.State == LeasePromised && v.authority(now) && v.mayWrite()
}

// inFailsafe is every member that may be in /failsafe.
func (v *View) inFailsafe() map[string]string {
	f := &v.Failsafe
	if len(f.Doubt) == 0 && len(f.Writing) == 0 {
		return f.Members
	}
	all := maps.Clone(f.Doubt)
	if all == nil {
		all = map[string]string{}
	}
	maps.Copy(all, f.Writing)
	maps.Copy(all, f.Members)
	return all
}

// others is the members of a map without this node.
func (v *View) others(members map[string]string) map[string]string {
	m := maps.Clone(members)
	delete(m, v.Self.Name)
	return m
}

// failsafeNews is what the next renewal writes to /failsafe: all members, ourselves among them; nothing, if the mode was turned off; nil: it
// is as it should be. It changes only under an authority that rests on the leader key: while promises stand in for that, nobody may come
// into /failsafe who has not promised anything.
func (v *View) failsafeNews() map[string]string {
	if !v.Lease.RenewFailed.IsZero() || v.Lease.Auth.ByFailsafe {
		return nil
	}
	want := map[string]string{}
	if v.Settings.Failsafe {
		want[v.Self.Name] = v.Self.APIURL
		for i := range v.Store.Cluster.Members {
			if m := &v.Store.Cluster.Members[i]; m.Name != v.Self.Name && m.Data.APIURL != "" {
				want[m.Name] = m.Data.APIURL
			}
		}
	}
	if maps.Equal(want, v.inFailsafe()) {
		return nil
	}
	return want
}

// failsafeSlots are the slots that a leader keeps for members of /failsafe: after an outage of the store their keys come back one by one.
func (v *View) failsafeSlots() []string {
	if !v.holds() || !v.Settings.Failsafe {
		return nil
	}
	var names []string
	for name := range v.others(v.Failsafe.Members) {
		if findMember(&v.Store.Cluster, name) == nil {
			names = append(names, postgres.SlotName(name))
		}
	}
	slices.Sort(names)
	return names
}

// failsafeUntil is when failsafe mode ends to be active, as far as this node has to do with it.
func (v *View) failsafeUntil() time.Time {
	if v.leads() && v.Lease.Auth.ByFailsafe {
		return v.Lease.Auth.End()
	}
	return v.Failsafe.Promise.Until
}

// failsafeProblem is why the last round was in vain, for the reason of a demotion.
func (v *View) failsafeProblem() string {
	if v.Failsafe.Problem == "" {
		return ""
	}
	return "; failsafe mode: " + v.Failsafe.Problem
}

// storeUnknown reports whether a leader does not know whether its key is still its own: nobody has said no, and nobody says yes.
func (v *View) storeUnknown() bool {
	if v.changed() {
		return false // another store answers: nobody is bound by the /failsafe of the old one
	}
	switch v.Lease.State {
	case LeaseHeld:
		return !v.Lease.RenewFailed.IsZero()
	case LeasePromised:
		return v.Store.Problem != ""
	}
	return false
}

// laterEnd is the authority that ends later: each of two proofs is enough.
func laterEnd(a, b Authority) Authority {
	if b.End().After(a.End()) {
		return b
	}
	return a
}

// ask is what we say of ourselves to the members.
func (v *View) failsafeAsk(now time.Time) FailsafeAsk {
	a := FailsafeAsk{Name: v.Self.Name, ConnURL: v.Self.ConnURL, APIURL: v.Self.APIURL, Slots: map[string]uint64{}}
	if s := v.status(now); s != nil {
		a.Slots = s.Slots
	}
	return a
}

// failsafePeer is a member of /failsafe, also if its member key has expired.
func (v *View) failsafePeer(name, apiURL string) dcs.Member {
	if m := findMember(&v.Store.Cluster, name); m != nil {
		return *m
	}
	return dcs.Member{Name: name, Data: dcs.MemberData{APIURL: apiURL}}
}

// failsafeAt is when the members are asked next.
func (v *View) failsafeAt() time.Time {
	b := v.budget()
	at := v.Lease.Auth.Sent.Add(b.Rule.Sub(v.Lease.Auth.Sent) / 2)
	if again := v.Failsafe.Failed.Add(max(3*retry, b.Period/10)); again.After(at) {
		return again
	}
	return at
}

// refusal says why a leader is not accepted; "": it is.
func (v *View) refusal(now time.Time, name string) string {
	l, p := v.Store.Cluster.Leader, &v.Failsafe.Promise
	switch {
	case name == "" || name == v.Self.Name:
		return "the name is missing, or mine"
	case v.mayWrite() || v.leads():
		return "Running as a leader"
	case v.Lease.State == LeaseDoubt || v.Initialize.Mine != nil || v.Initialize.Founded:
		return "I have asked for the leader key myself"
	case l != nil && l.Name != name:
		return "The leader key is held by " + l.Name
	case l == nil && p.To != name && v.before(now, p.Until):
		return "I have accepted " + p.To
	}
	return ""
}

// failsafeVoters are the members that a leader without the store asks. If the store was wiped or
// restored, that leader has not noticed: an old /failsafe that left this node out still counts.
func (v *View) failsafeVoters() map[string]string {
	old := v.Changed.Failsafe
	if _, listed := old[v.Self.Name]; len(old) > 0 && !listed {
		return old
	}
	return v.Store.Cluster.Failsafe
}

// askFailsafeMembers lists the polls that are due to know that no other member of /failsafe is a primary, and names one of whom that is not
// known since then; "": it is known of all. One whose server has crashed says that it is a primary all the same.
func (v *View) askFailsafeMembers(now, since time.Time) (ask []Action, missing string) {
	all := v.others(v.failsafeVoters())
	for _, name := range slices.Sorted(maps.Keys(all)) {
		p := v.Peers[name]
		a := &p.Answer
		if a.writesNoMore() && a.Role != dcs.RolePrimary && a.Role != dcs.RolePromoted && !p.AskedAt.Before(since) {
			continue
		}
		missing = name
		if p.Asking == 0 && (p.At.IsZero() || p.AskedAt.Before(since) || !v.before(now, p.At.Add(time.Second))) {
			ask = append(ask, PollPeer{v.failsafePeer(name, all[name])})
		}
	}
	return ask, missing
}

// awaitFailsafePositions waits until each member of /failsafe that has data reports its position.
// A leader in failsafe mode publishes none, so nothing else shows what this node lacks.
func (v *View) awaitFailsafePositions(now time.Time) Verdict {
	all := v.Store.Cluster.Failsafe
	for _, name := range slices.Sorted(maps.Keys(all)) {
		p := v.Peers[name]
		if a := &p.Answer; a.Position.LSN != 0 || a.NoData || a.State == dcs.StateCreating {
			continue
		}
		why := "this node is not in /failsafe, and " + name + " has not reported its WAL position " +
			"(if its server cannot start, delete /failsafe by hand)"
		if p.Asking == 0 && !v.before(now, p.At.Add(undecidedPause)) {
			return act(why, PollPeer{v.failsafePeer(name, all[name])})
		}
		return wait("%s", why)
	}
	return pass("every member of /failsafe answers, and none is a primary")
}

// leftOutOfFailsafe reports whether a member is kept out of the race because it is not in /failsafe, for longer than anybody needs to wait for it. A node
// that is not in /failsafe either may lead no sooner than that one, and compares itself with it as with any other.
func (v *View) leftOutOfFailsafe(now time.Time, name string) bool {
	all := v.Store.Cluster.Failsafe
	_, ok := all[name]
	_, we := all[v.Self.Name]
	return we && !ok && len(all) > 0 && !v.before(now, v.Vacancy.Since.Add(v.longestTTL(now)))
}
