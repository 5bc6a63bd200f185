package state

import (
	"time"

	"github.com/tanist-ha/tanist/postgres"
)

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
	Refused string // why the order is refused; "": it is not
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
