package ha

import "github.com/tanist-ha/tanist/ha/internal/state"

// Restart is the command to restart the server of this node, or to start it where it is down. It is
// answered when the server accepts connections again; a scheduled restart is answered at once.
type Restart = state.Restart

// RestartIf is what has to be true of a server that is to be restarted; the zero value always is.
type RestartIf = state.RestartIf

// CancelRestart is the command to forget the restart that is scheduled here.
type CancelRestart = state.CancelRestart

// Reinitialize is the command to discard this node's data and clone it again. It is answered when
// that work has begun, and refused if it cannot begin.
type Reinitialize = state.Reinitialize

// CheckStream is Look, and asks a standby to replace its replication connection if that is stalled.
// It is only a hint: the standby checks this itself.
type CheckStream = state.CheckStream

// CommandFor is a [Command] whose reply is an R.
type CommandFor[R any] = state.CommandFor[R]

// LookReply answers [Look] and [Await].
type LookReply = state.LookReply

// FailsafeReply answers [Failsafe].
type FailsafeReply = state.FailsafeReply

// OrderReply answers [Restart], [CancelRestart] and [Reinitialize].
type OrderReply = state.OrderReply

// Answer is the reply to any Command. [Ask] returns a type for each kind of command instead.
type Answer = state.Answer

// Command is a request to this node. What concerns the cluster is written to the store instead.
type Command = state.Command

// Look asks for a fresh observation, shared with everyone who asks at the same time.
type Look = state.Look

// Refresh asks the node to read the store. It is answered when the node decides by all that was
// written before, the dynamic configuration included.
type Refresh = state.Refresh

// Await asks to be answered when the local position has reached LSN.
type Await = state.Await

// Failsafe asks this node to accept another as leader while the store is unreachable (safety
// section 10).
type Failsafe = state.Failsafe
