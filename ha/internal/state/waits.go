package state

import "time"

// Yield says which member this node lets go first in an election. Each decision to wait renews it.
type Yield struct {
	To string    `json:",omitempty"`
	At time.Time `json:",omitzero"`
}

// YieldLifetime is how long a [Yield] counts without renewal. It bridges the decisions in between,
// which poll the members.
const YieldLifetime = 3 * time.Second

// AwaitedMember names the member that this node lets go first now. The other members read it in
// GET /patroni (safety 15.1).
func (v *View) AwaitedMember(now time.Time) string {
	if y := &v.Internal.Yield; v.IsVacant() && now.Sub(y.At) < YieldLifetime {
		return y.To
	}
	return ""
}

// ReinitAdvice is the last decision that left this standby to tanistctl reinit.
type ReinitAdvice struct {
	Text string    `json:",omitempty"`
	At   time.Time `json:",omitzero"`
	// IsStarting means that a new copy is slow to reach consistency, and may still be sound.
	IsStarting bool `json:",omitempty"`
}
