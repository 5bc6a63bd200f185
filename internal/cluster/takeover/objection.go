// Package takeover answers one question: may this member take over? [Terms.Objection] is the
// answer for the leader, the REST API, dry runs, doctor and the status page. It is pure, so they
// differ only in what they know.
package takeover

import "time"

// Kind classifies an objection. The values are sent over REST, and package operate exports them.
type Kind string

// The kinds of objections.
const (
	Excluded       Kind = "excluded"        // by its tags, its maintenance, or the request
	Unreachable    Kind = "unreachable"     // its agent does not answer
	NotReady       Kind = "not-ready"       // its server is not a running standby
	Unfit          Kind = "unfit"           // it could not get the leader key, or not be promoted
	OtherCluster   Kind = "other-cluster"   // its data have another system identifier
	NotSynchronous Kind = "not-synchronous" // it may lack acknowledged commits
	OtherTimeline  Kind = "other-timeline"  // it is not on the leader's timeline
	Lagging        Kind = "lagging"         // by more than maximum_lag_on_failover
	LacksSlots     Kind = "lacks-slots"     // logical slots would be lost
	NoFollower     Kind = "no-follower"     // no member could replicate from it
)

// Objection is why a member may not take over. The zero value means that it may.
type Objection struct {
	Kind Kind
	Text string // a phrase that follows the member's name
	// Transient says that a sound member is in this state for a moment after a change of the
	// leader. A request waits for [Patience] before it is refused for that.
	Transient bool
}

// Stands reports whether there is an objection.
func (o Objection) Stands() bool { return o.Kind != "" }

// IsFinal reports whether there is an objection that is not worth waiting out.
func (o Objection) IsFinal() bool { return o.Stands() && !o.Transient }

// Patience is how long a request waits for a candidate.
func Patience(handoverTimeout time.Duration) time.Duration { return 2 * handoverTimeout }
