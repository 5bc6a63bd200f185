package ha

import (
	"time"

	"github.com/tanist-ha/tanist/ha/internal/rules"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/ha/nodeapi"
)

// View is what a node knows: facts with their times, and the state of work in progress. [Fold]
// makes a new one of each event. What it points to is never changed afterwards, so views can be
// kept and compared.
//
// A custom rule may rely on these fields. It must not change them. Times are those of the node's
// [Clock], so compare them with the rule's argument now.
//
//   - Self: the node's identity ([Self]). Always known.
//   - Settings: the [Settings] in force, with this node's Tags. Until the first read of the store
//     they come from the cached or the bootstrap configuration.
//   - Store.Known: the store was read at least once. Until then Store.Cluster is empty.
//   - Store.Cluster: the keys of the cluster at the last read, such as Leader, Members (with their
//     tags), Failover and Sync. Leader is nil if there is no leader key. The copy is as old as
//     Store.Sent, and stays unchanged during an outage. Positions in member keys lag behind the
//     servers.
//   - Store.Problem: why the last request did not reach the store. Empty if it did.
//   - Lease: our hold on the leader key. State is [LeaseHeld] if the store last showed the key as
//     ours, even after our time has run out. Lease.Auth.Holds(now) reports whether we still have
//     authority.
//   - Local.Known: the server was observed at least once. Until then Local.Obs is empty.
//   - Local.Obs: the last [postgres.Observation], begun at Local.Sent. Postmaster is nil if the
//     server is down, and SQL is nil if it did not answer. Local.Stale means that something has
//     happened since.
//   - Task: the work in progress on the server, such as a start or a clone. Nil if there is none.
//   - Peers: the last [PeerAnswer] of each member (Answer) and when it arrived (At), by name.
//     Members are polled only when a rule needs it, mostly for an election or a hand-over, so an
//     entry may be missing or hours old. Check At and Answer.Reachable.
//   - Vacancy.Since: when this node first saw that there is no leader key. Zero while there is one,
//     and before the first read. It differs from node to node.
//   - Vacancy.LastName: the last leader that this node saw. Empty if it has seen none.
//   - Pause.Since: since when maintenance mode is in effect here. Zero if it is not.
//   - Shutdown: when the agent was told to end. Zero if it was not.
//
// The methods [View.Duty] and [View.StandsAside] derive more. All other fields are bookkeeping of
// the standard rules. They are exported because flight records hold them, and a custom rule should
// not depend on them. A field named Internal, here or in a part of the view, is not API: any
// release may change or remove it.
type View state.View // not an alias, which would export the helper methods of the standard rules

func (v *View) state() *state.View { return (*state.View)(v) }

// Fold records what happened at now. It begins no action: only rules do.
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
// required watchdog cannot be armed, the user's pre_promote has refused, or its server ignores
// reloads.
func (v *View) StandsAside(now time.Time) bool { return rules.Unfitness(now, v.state()).StandsAside() }

// Absent is a member whose key is gone from the store, as another member remembers it.
type Absent = nodeapi.Absent

// Authority is the right to let the local server acknowledge commits (safety section 1). The zero
// value is none. It lasts from Sent for TTL. The method Holds reports whether it is in effect at a
// time, and End returns when it ends. See [nodeapi.Authority].
type Authority = nodeapi.Authority

// Budget divides one term of authority (safety section 4). Rules demote cleanly at Rule; the fence
// sends SIGINT at Fast, SIGQUIT at Quit, and kills at Kill; nothing may acknowledge after End.
type Budget = nodeapi.Budget

// NewBudget computes the budget of a. At ttl 30 s, Rule is 25.6 s after a.Sent, Kill 29.6 s.
func NewBudget(a Authority, loopWait time.Duration) Budget { return state.NewBudget(a, loopWait) }

// Duty is what the server of a node should be now, by the cluster as it was read last. The rules
// move it there, one step at a time.
type Duty = nodeapi.Duty

// Elsewhere is a stream from an upstream that this agent did not configure.
type Elsewhere = state.Elsewhere

// FailsafeView is failsafe mode as this node sees it: the members to contact while it leads, and
// its own promise to another leader.
type FailsafeView = state.FailsafeView

// Promise is this node's promise to stay out of elections while another member (To) leads by
// failsafe mode. It lasts until Until, by this node's clock.
type Promise = state.Promise

// StoreChange is what we remember of the old store after it was wiped, restored or replaced, until
// the new one has a leader.
type StoreChange = state.StoreChange

// ScheduledRestart is a restart for later. It is forgotten when the server is restarted before.
type ScheduledRestart = nodeapi.ScheduledRestart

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
// [nodeapi.Self].
type Self = nodeapi.Self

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
