package ha

import "github.com/tanist-ha/tanist/ha/nodeapi"

// Restart is the command to restart the server of this node, or to start it if it is down. It is
// answered when the server accepts connections again. If holds conditions, and At schedules the
// restart, which is then answered at once. Timeout is when a leader that does not come back may be
// replaced. See [nodeapi.Restart].
type Restart = nodeapi.Restart

// RestartIf holds the conditions for a restart: the server's Role, a version Below a
// server_version_num, or Pending settings. The zero value has none.
type RestartIf = nodeapi.RestartIf

// CancelRestart is the command to forget the restart that is scheduled here.
type CancelRestart = nodeapi.CancelRestart

// Reinitialize is the command to discard this node's data and clone it again. It is answered when
// that work has begun, and refused if it cannot begin. Force cancels work in progress first.
// FromLeader ignores members that are tagged clonefrom.
type Reinitialize = nodeapi.Reinitialize

// CheckStream is Look, and asks a standby to replace its replication connection if that is stalled.
// It is only a hint: the standby checks this itself.
type CheckStream = nodeapi.CheckStream

// FetchWAL asks a standby to fetch the WAL up to End from the agent of its Leader, whose server is
// down, with that Token. It is answered when that WAL is replayed.
type FetchWAL = nodeapi.FetchWAL

// CommandFor is a [Command] whose reply is an R.
type CommandFor[R any] = nodeapi.CommandFor[R]

// LookReply answers [Look] and [Await] with the observation (Observed) and its time (ObservedAt).
type LookReply = nodeapi.LookReply

// FailsafeReply answers [Failsafe]. Promise is how long the node stays out of elections. If it is
// 0, Refused says why. See [nodeapi.FailsafeReply].
type FailsafeReply = nodeapi.FailsafeReply

// OrderReply answers [Restart], [CancelRestart] and [Reinitialize]. Refused says why the order is
// refused, and is empty otherwise.
type OrderReply = nodeapi.OrderReply

// Answer is the reply to any [Command]. [Ask] returns a type for each kind of command instead. See
// [nodeapi.Answer] for the fields.
type Answer = nodeapi.Answer

// Command is a request to this node. What concerns the cluster is written to the store instead.
type Command = nodeapi.Command

// Look requests a fresh observation. Concurrent requests share one.
type Look = nodeapi.Look

// Refresh asks the node to read the store. It is answered once the node's decisions reflect all
// earlier writes, including the dynamic configuration.
type Refresh = nodeapi.Refresh

// Await asks to be answered when the local position has reached LSN.
type Await = nodeapi.Await

// Failsafe asks this node to accept another as leader while the store is unreachable (safety
// section 10).
type Failsafe = nodeapi.Failsafe
