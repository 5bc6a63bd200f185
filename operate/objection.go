package operate

import (
	"github.com/tanist-ha/tanist/internal/cluster/takeover"
	"github.com/tanist-ha/tanist/rest/restclient"
)

// Objection is why one member may not take over. The zero value means that it may.
type Objection struct {
	// Kind is empty, although there is a Text, if a member before release 0.4.0 has objected.
	Kind ObjectionKind
	Text string // for people, as a phrase that follows the member's name; it may change between releases
}

// ObjectionKind classifies an [Objection]. Later releases may add kinds.
type ObjectionKind string

// The kinds of objections.
const (
	Excluded       ObjectionKind = "excluded"        // it leads, is tagged nofailover or paused, or another is named
	Unreachable    ObjectionKind = "unreachable"     // its agent does not answer
	NotReady       ObjectionKind = "not-ready"       // its server is not a running standby
	Unfit          ObjectionKind = "unfit"           // its disk, watchdog, guard or access to the store has failed
	OtherCluster   ObjectionKind = "other-cluster"   // its data have another system identifier
	NotSynchronous ObjectionKind = "not-synchronous" // it may lack acknowledged commits
	OtherTimeline  ObjectionKind = "other-timeline"  // it is not on the leader's timeline
	Lagging        ObjectionKind = "lagging"         // by more than maximum_lag_on_failover
	LacksSlots     ObjectionKind = "lacks-slots"     // logical slots would be lost; see AllowSlotLoss
	NoFollower     ObjectionKind = "no-follower"     // no member could log in to it for replication
)

func objectionOf(o takeover.Objection) Objection { return Objection{ObjectionKind(o.Kind), o.Text} }

// against adds the objections to the members.
func (r *Refusal) against(objections map[string]takeover.Objection) *Refusal {
	r.Objections = map[string]Objection{}
	for name, o := range objections {
		r.Objections[name] = objectionOf(o)
	}
	return r
}

// objectionsIn returns the objections in a member's refusal of a switchover or failover.
func objectionsIn(no *restclient.Refusal) map[string]takeover.Objection {
	all := map[string]takeover.Objection{}
	for name, text := range no.Members {
		all[name] = takeover.Objection{Kind: takeover.Kind(no.Kinds[name]), Text: text}
	}
	return all
}
