package nodeapi

import (
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/postgres"
)

// Command is a request to this node. What concerns the cluster is written to the store instead.
type Command interface{ command() }

// CommandFor is a [Command] whose reply is an R.
type CommandFor[R any] interface {
	Command
	reply(Answer) R
}

// Restart is the command to restart the server of this node, or to start it where it is down. It is
// answered when the server accepts connections again; a scheduled restart is answered at once.
type Restart struct {
	If RestartIf `json:",omitzero"`
	// Timeout is when a leader that does not come back may be replaced; 0 for
	// primary_start_timeout.
	Timeout time.Duration `json:",omitempty"`
	At      time.Time     `json:",omitzero"` // zero: now
}

// RestartIf holds the conditions for a restart. The zero value has none.
type RestartIf struct {
	Role    dcs.Role `json:",omitempty"`
	Below   int      `json:",omitempty"` // its version is older than this server_version_num: 170005
	Pending bool     `json:",omitempty"` // settings wait for a restart
}

// CancelRestart is the command to forget the restart that is scheduled here.
type CancelRestart struct{}

// Reinitialize is the command to discard this node's data and clone it again. It is answered when
// that work has begun, and refused if it cannot begin.
type Reinitialize struct {
	Force      bool `json:",omitempty"` // end what is in progress first
	FromLeader bool `json:",omitempty"` // and not from a member that is tagged clonefrom
}

// Look requests a fresh observation. Concurrent requests share one.
type Look struct{}

// Refresh asks the node to read the store. It is answered once the node's decisions reflect all
// earlier writes, including the dynamic configuration.
type Refresh struct{}

// Await asks to be answered when the local position has reached LSN.
type Await struct{ LSN postgres.LSN }

// CheckStream is Look, and asks a standby to replace its replication connection if that is stalled.
// It is only a hint: the standby checks this itself.
type CheckStream struct{}

// Failsafe asks this node to accept another as leader while the store is unreachable (safety
// section 10).
type Failsafe struct{ Ask FailsafeAsk }

// FetchWAL asks a standby to fetch the WAL up to End from the agent of its leader, whose server is
// down (safety 7.10). It is answered when that WAL is replayed.
type FetchWAL struct {
	Leader string
	End    postgres.Position
	Token  string `json:"-"` // the leader sends its WAL only for this
}

// Answer is the reply to any [Command]. ha.Ask returns a type for each kind of command instead.
type Answer struct {
	Observed   postgres.Observation // Look, Await; Failsafe: the last one
	ObservedAt time.Time
	Promise    time.Duration // Failsafe: how long this node stays out of the election; 0: it has refused
	Refused    string        // why the request is refused; empty if it is not
	Off        bool          // Failsafe: because the mode is off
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

// OrderReply answers [Restart], [CancelRestart], [Reinitialize] and [FetchWAL].
type OrderReply struct {
	Refused string // why the order is refused; empty if it is not
}

// ReplyTo returns the part of an answer that a command fills.
func ReplyTo[R any](c CommandFor[R], a Answer) R { return c.reply(a) }

func (Restart) command()       {}
func (CancelRestart) command() {}
func (Reinitialize) command()  {}
func (Look) command()          {}
func (Refresh) command()       {}
func (Await) command()         {}
func (CheckStream) command()   {}
func (Failsafe) command()      {}
func (FetchWAL) command()      {}

func (Restart) reply(a Answer) OrderReply { return OrderReply{a.Refused} }

func (CancelRestart) reply(a Answer) OrderReply { return OrderReply{a.Refused} }

func (Reinitialize) reply(a Answer) OrderReply { return OrderReply{a.Refused} }

func (FetchWAL) reply(a Answer) OrderReply { return OrderReply{a.Refused} }

func (Look) reply(a Answer) LookReply { return LookReply{a.Observed, a.ObservedAt} }

func (Await) reply(a Answer) LookReply { return LookReply{a.Observed, a.ObservedAt} }

func (CheckStream) reply(a Answer) LookReply { return Look{}.reply(a) }

func (Failsafe) reply(a Answer) FailsafeReply {
	return FailsafeReply{a.Observed, a.Promise, a.Refused, a.Off}
}
