package state

import (
	"maps"
	"slices"
	"time"

	"github.com/tanist-ha/tanist/postgres"
)

// FailsafeView is failsafe mode as this node sees it: the members to contact while it leads, and
// its own promise to another leader.
type FailsafeView struct {
	// Members is /failsafe as last read, or as certainly written: names and their api_url. It is
	// empty if there is none.
	Members map[string]string
	Doubt   map[string]string // members of a write with unknown outcome, which may be listed too
	DoubtAt time.Time         // when that write was last tried
	Writing map[string]string // members that the renewal in progress writes; nil if none
	Asked   map[string]string // members that the round in progress contacts
	Failed  time.Time         // when a round failed; zero after one in which all accepted
	Problem string            // why that round failed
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

	Internal PromiseInternal `json:",omitzero"`
}

// PromiseInternal is the part of [Promise] that is not API.
type PromiseInternal struct {
	// ConnURL is the address of its server. It is empty once the promise is over, or the store
	// shows a newer leader key.
	ConnURL  string            `json:",omitempty"`
	Position postgres.Position `json:",omitzero"` // how far its WAL reached; zero if it did not say
	// SystemID identifies the database of Position.
	SystemID string `json:",omitempty"`
}

// Leads reports whether there is authority to lose: the store last showed the leader key as ours,
// or failsafe promises replace it.
func (v *View) Leads() bool { return v.Lease.State == LeaseHeld || v.Lease.State == LeasePromised }

// LeadsByPromises reports whether the promises stand in for a leader key that has expired, and the
// server still needs them.
func (v *View) LeadsByPromises(now time.Time) bool {
	return v.Lease.State == LeasePromised && v.HasAuthority(now) && v.MayWrite()
}

// NeedsPromises reports whether the server may write, or has gone down since the last renewal and
// is about to be started again. So a server that stays down gets one more round at most.
func (v *View) NeedsPromises() bool {
	l := &v.Local
	startsAgain := !v.IsRunning() && v.HasData() && !l.Obs.Standby && l.StartFailures == 0 &&
		v.Handover == nil && v.Shutdown.IsZero()
	isRecent := slices.ContainsFunc([]time.Time{l.Disturbed, l.Crashed, l.Halted}, v.Lease.Auth.Sent.Before)
	return v.MayWrite() || startsAgain && isRecent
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

// slotsOfFailsafeMembers are the slots that a leader keeps for members of /failsafe: after an
// outage of the store their keys come back one by one.
func slotsOfFailsafeMembers(v *View) []string {
	if !v.HoldsKey() || !v.Settings.Failsafe {
		return nil
	}
	var names []string
	for name := range v.WithoutSelf(v.Failsafe.Members) {
		if v.Store.Cluster.Member(name) == nil {
			names = append(names, postgres.SlotName(name))
		}
	}
	slices.Sort(names)
	return names
}

// IsKeyUnconfirmed reports whether a leader does not know if its key is still its own: the store
// has neither confirmed nor denied it.
func (v *View) IsKeyUnconfirmed() bool {
	if v.StoreChanged() {
		return false // this is another store, and the old one's /failsafe binds no member
	}
	switch v.Lease.State {
	case LeaseHeld:
		return !v.Lease.RenewFailed.IsZero()
	case LeasePromised:
		return v.Store.Problem != ""
	}
	return false
}

// longerAuthority returns the authority that ends later. Either proof is enough.
func longerAuthority(a, b Authority) Authority {
	if b.End().After(a.End()) {
		return b
	}
	return a
}
