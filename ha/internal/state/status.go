package state

import (
	"time"

	"github.com/tanist-ha/tanist/postgres"
)

// Answer is the reply to any Command. [Ask] returns a type for each kind of command instead.
type Answer struct {
	Observed   postgres.Observation // Look, Await; Failsafe: the last one
	ObservedAt time.Time
	Promise    time.Duration // Failsafe: how long this node stays out of the election; 0: it has refused
	Refused    string        // why the request is refused; "": it is not
	Off        bool          // Failsafe: because the mode is off
}

// Command is a request to this node. What concerns the cluster is written to the store instead.
type Command interface{ command() }

// Look asks for a fresh observation, shared with everyone who asks at the same time.
type Look struct{}

// Refresh asks the node to read the store. It is answered when the node decides by all that was
// written before, the dynamic configuration included.
type Refresh struct{}

// Await asks to be answered when the local position has reached LSN.
type Await struct{ LSN postgres.LSN }

// Failsafe asks this node to accept another as leader while the store is unreachable (safety
// section 10).
type Failsafe struct{ Ask FailsafeAsk }

func (Look) command() {}

func (Refresh) command() {}

func (Await) command() {}

func (Failsafe) command() {}
