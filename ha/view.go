package ha

import (
	"time"

	"github.com/tanist-ha/tanist/ha/internal/rules"
	"github.com/tanist-ha/tanist/ha/internal/state"
)

// View is what a node knows: facts with their times, no policy. [Fold] makes a new one of each
// event. What it points to is never changed afterwards, so views can be kept and compared.
//
// The package comment lists the facts that a custom rule may read. All fields are described by
//
//	go doc github.com/tanist-ha/tanist/ha/internal/state.View
type View state.View // not an alias, which would export the helper methods of the standard rules

func (v *View) state() *state.View { return (*state.View)(v) }

// Fold records what happened at now. It remembers facts and holds no policy.
func Fold(now time.Time, v View, e Event) View {
	v.state().Apply(now, e)
	return v
}

// Duty says what the node's server should be now, and why.
func (v *View) Duty() Duty { return rules.ShownDuty(v.state()) }

// NoWatchdog reports whether this node must have a watchdog and cannot arm it, so that it does not
// lead.
func (v *View) NoWatchdog(now time.Time) bool { return rules.LacksRequiredWatchdog(now, v.state()) }

// StandsAside reports whether this node leaves the leader key to others for now: its guard or a
// required watchdog cannot be armed, or the user's pre_promote has refused.
func (v *View) StandsAside(now time.Time) bool { return rules.YieldsLeaderKey(now, v.state()) }

// Absent is a member whose key is gone from the store, as another member remembers it.
type Absent = state.Absent

// Authority is the right to let the local server acknowledge commits (safety section 1). The zero
// value is none. It lasts from Sent for TTL. The method Holds reports whether it is in effect at a
// time, and End returns when it ends. See [state.Authority].
type Authority = state.Authority

// Budget divides one term of authority (safety section 4). Rules demote cleanly at Rule; the fence
// sends SIGINT at Fast, SIGQUIT at Quit, and kills at Kill; nothing may acknowledge after End.
type Budget = state.Budget

// NewBudget computes the budget of a. At ttl 30 s, Rule is 25.6 s after a.Sent, Kill 29.6 s.
func NewBudget(a Authority, loopWait time.Duration) Budget { return state.NewBudget(a, loopWait) }

// Duty is what the server of a node should be now, by the cluster as it was read last. The rules
// move it there, one step at a time.
type Duty = state.Duty

// DataView is whether the data directory may lack WAL that this member once had.
type DataView = state.DataView

// Elsewhere is a stream from an upstream that this agent did not configure.
type Elsewhere = state.Elsewhere

// FailsafeView is failsafe mode as this node sees it: the members to contact while it leads, and
// its own promise to another leader.
type FailsafeView = state.FailsafeView

// Promise is how long the member stays out of elections, counted from its response. It is 0 if not
// reported (Patroni).
type Promise = state.Promise

// StoreChange is what we remember of the old store after it was wiped, restored or replaced, until
// the new one has a leader.
type StoreChange = state.StoreChange

// ScheduledRestart is a restart for later. It is forgotten when the server is restarted before.
type ScheduledRestart = state.ScheduledRestart

// Order is work on the server that an operator has requested. The ordinary rules carry it out, task
// by task, even in maintenance mode. It lasts until the server is back in its intended state.
type Order = state.Order

// OrderKind is what an operator has asked for.
type OrderKind = state.OrderKind

// The orders.
const (
	OrderRestart      = state.OrderRestart
	OrderReinitialize = state.OrderReinitialize
	OrderSwitchover   = state.OrderSwitchover
	OrderTransition   = state.OrderTransition
)

// PauseView is maintenance mode as this node carries it out.
type PauseView = state.PauseView

// CopyAttempt is the last restart that was to take over copies of logical slots.
type CopyAttempt = state.CopyAttempt

// AbsentSlot is the slot of a member that has no member key.
type AbsentSlot = state.AbsentSlot

// Succession is how this node became leader. It is kept until it is written to the store.
type Succession = state.Succession

// Outage is a time in which the store did not answer this node.
type Outage = state.Outage

// SyncView is synchronous_standby_names as this node has set it on its server.
type SyncView = state.SyncView

// StandbyProgress is how the flush position of a member's standby moves, as its primary sees it.
type StandbyProgress = state.StandbyProgress

// Self is the identity of the node: its Name, Scope, ConnURL, APIURL and start time (Started). See
// [state.Self].
type Self = state.Self

// Flight is an action in progress on a lane.
type Flight = state.Flight

// StoreView is the cluster as last read (Known, Cluster), and the availability of the store
// (Problem). See [state.StoreView].
type StoreView = state.StoreView

// SessionView is the session that our keys are bound to.
type SessionView = state.SessionView

// LeaseState says what we know of the leader key.
type LeaseState = state.LeaseState

// States of the lease. There is no "expired": that is a function of now.
const (
	LeaseNone  = state.LeaseNone
	LeaseHeld  = state.LeaseHeld
	LeaseDoubt = state.LeaseDoubt
	LeaseLost  = state.LeaseLost
	// LeasePromised means that the key expired while the store was unreachable. The promises of all
	// members replace it until the failsafe authority ends. No other member can have taken the key,
	// and it must be acquired again.
	LeasePromised = state.LeasePromised
)

// Lease is our hold on the leader key: its State, Since when we hold it, and our authority (Auth).
// See [state.Lease].
type Lease = state.Lease

// ClaimView is the right to bootstrap the cluster.
type ClaimView = state.ClaimView

// LocalView is the server as last observed (Known, Obs), corrected by what has happened since. See
// [state.LocalView].
type LocalView = state.LocalView

// TaskView is the task in progress.
type TaskView = state.TaskView

// TaskResult is how the last task ended.
type TaskResult = state.TaskResult

// Handover is a stop of the leader's server after which another member should lead.
type Handover = state.Handover

// Vacancy is Since when there is no leader, and who led last (LastName). See [state.Vacancy].
type Vacancy = state.Vacancy

// PeerView is a member's last response to our polls (Answer), and when it arrived (At). See
// [state.PeerView].
type PeerView = state.PeerView

// FenceView is the state of the guard, by its acknowledgements.
type FenceView = state.FenceView

// WatchdogView is the state of the watchdog, by its responses.
type WatchdogView = state.WatchdogView

// ClockJump is a jump of the machine's wall clock against the node's own. Nothing is decided by the
// wall clock, but a machine that was frozen may show it in this way only.
type ClockJump = state.ClockJump

// Rejoin is what we know about our WAL compared with the leader's.
type Rejoin = state.Rejoin

// ConfiguredView is which settings and slots were applied to the server.
type ConfiguredView = state.ConfiguredView

// PendingCommand waits for an answer.
type PendingCommand = state.PendingCommand
