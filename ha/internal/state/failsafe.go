package state

import (
	"maps"
	"slices"
	"time"

	"github.com/tanist-ha/tanist/postgres"
)

// FailsafeAsk is what a leader says of itself when it asks others to accept it: the body of POST
// /failsafe.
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
	Problem  string `json:",omitempty"` // why not
	// how long the member will not race, counted from its answer; 0: it did not say (Patroni)
	Promise time.Duration `json:",omitempty"`
	LSN     postgres.LSN  `json:",omitempty"` // its position; 0: it did not say
}

// FailsafeView is failsafe mode as seen by this node: what it has to ask while it leads, and what
// it has promised to another.
type FailsafeView struct {
	// /failsafe as last read, or as written for certain: names and their api_url; empty: there is
	// none
	Members map[string]string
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

// Promise is this node's promise to stay out of elections while another leads by failsafe mode. It
// is timed by this node's clock.
type Promise struct {
	To    string
	Until time.Time
	Slots map[string]uint64 `json:",omitempty"` // positions of the replication slots there, for ours to follow
}

// Leads reports whether there is authority to lose: the leader key is ours, as far as the store has
// said, or the promises stand in for it.
func (v *View) Leads() bool { return v.Lease.State == LeaseHeld || v.Lease.State == LeasePromised }

// LeadsByPromises reports whether the promises stand in for a leader key that has expired, and the server
// still needs them.
func (v *View) LeadsByPromises(now time.Time) bool {
	return v.Lease.State == LeasePromised && v.HasAuthority(now) && v.MayWrite()
}

// FailsafeMembers is every member that may be in /failsafe.
func (v *View) FailsafeMembers() map[string]string {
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

// WithoutSelf is the members of a map without this node.
func (v *View) WithoutSelf(members map[string]string) map[string]string {
	m := maps.Clone(members)
	delete(m, v.Self.Name)
	return m
}

// failsafeSlots are the slots that a leader keeps for members of /failsafe: after an outage of the
// store their keys come back one by one.
func failsafeSlots(v *View) []string {
	if !v.HoldsKey() || !v.Settings.Failsafe {
		return nil
	}
	var names []string
	for name := range v.WithoutSelf(v.Failsafe.Members) {
		if FindMember(&v.Store.Cluster, name) == nil {
			names = append(names, postgres.SlotName(name))
		}
	}
	slices.Sort(names)
	return names
}

// IsKeyUnconfirmed reports whether a leader does not know whether its key is still its own: nobody has
// said no, and nobody says yes.
func (v *View) IsKeyUnconfirmed() bool {
	if v.StoreChanged() {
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
