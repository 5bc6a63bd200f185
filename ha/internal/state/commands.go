package state

import (
	"time"

	"github.com/tanist-ha/tanist/postgres"
)

// Answer is the reply to any Command. The function Ask of package ha returns a type for each kind
// of command instead.
type Answer struct {
	Observed   postgres.Observation // Look, Await; Failsafe: the last one
	ObservedAt time.Time
	Promise    time.Duration // Failsafe: how long this node stays out of the election; 0: it has refused
	Refused    string        // why the request is refused; empty if it is not
	Off        bool          // Failsafe: because the mode is off
}

// Command is a request to this node. What concerns the cluster is written to the store instead.
type Command interface{ command() }

// Look requests a fresh observation. Concurrent requests share one.
type Look struct{}

// Refresh asks the node to read the store. It is answered once the node's decisions reflect all
// earlier writes, including the dynamic configuration.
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

// CheckStream is Look, and asks a standby to replace its replication connection if that is stalled.
// It is only a hint: the standby checks this itself.
type CheckStream struct{}

func (CheckStream) command() {}

// CommandFor is a [Command] whose reply is an R.
type CommandFor[R any] interface {
	Command
	reply(Answer) R
}

// LookReply answers [Look] and [Await].
type LookReply struct {
	Observed   postgres.Observation
	ObservedAt time.Time
}

// FailsafeReply answers [Failsafe].
type FailsafeReply struct {
	Observed postgres.Observation // the last one
	Promise  time.Duration        // how long the node stays out of the election; 0: it has refused
	Refused  string               // why it has refused
	Off      bool                 // it has refused because the mode is off
}

// OrderReply answers [Restart], [CancelRestart] and [Reinitialize].
type OrderReply struct {
	Refused string // why the order is refused; empty if it is not
}

func (Look) reply(a Answer) LookReply { return LookReply{a.Observed, a.ObservedAt} }

func (Await) reply(a Answer) LookReply { return LookReply{a.Observed, a.ObservedAt} }

func (Restart) reply(a Answer) OrderReply { return OrderReply{a.Refused} }

func (CancelRestart) reply(a Answer) OrderReply { return OrderReply{a.Refused} }

func (Reinitialize) reply(a Answer) OrderReply { return OrderReply{a.Refused} }

func (Failsafe) reply(a Answer) FailsafeReply {
	return FailsafeReply{a.Observed, a.Promise, a.Refused, a.Off}
}

// ReplyTo returns the part of an answer that a command fills.
func ReplyTo[R any](c CommandFor[R], a Answer) R { return c.reply(a) }

func (CheckStream) reply(a Answer) LookReply { return Look{}.reply(a) }
