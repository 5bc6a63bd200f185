package ha

import (
	"context"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/nodeapi"
	"github.com/tanist-ha/tanist/postgres"
)

// Store is the consistent store. dcs.Client implements it over any dcs.Backend. Errors wrap
// dcs.ErrConflict, ErrUnknown, ErrUnavailable or ErrSessionLost; each method honours its context's
// deadline.
//
// On Consul, a lost leader is replaced sooner if it also has the method [dcs.Client.ExpireLeader].
type Store interface {
	// Load reads the whole cluster, linearizably.
	Load(ctx context.Context) (dcs.Cluster, error)
	// KeepAlive extends this node's session and keeps its member key with it.
	KeepAlive(ctx context.Context, r dcs.KeepAlive) (dcs.Alive, error)
	// Acquire creates the leader key under this node's session.
	Acquire(ctx context.Context, r dcs.Acquire) (dcs.Held, error)
	// Renew proves that the leader key is still ours and extends its session.
	Renew(ctx context.Context, r dcs.Renew) (dcs.Held, error)
	// Release releases the leader key.
	Release(ctx context.Context, r dcs.Release) error
	// PutMember publishes this node's member key; equal data is not written again.
	PutMember(ctx context.Context, m dcs.MemberData) error
	// Initialize creates /initialize, empty: the right to bootstrap.
	Initialize(ctx context.Context) (dcs.Initialize, error)
	// SetInitialize writes the system identifier over prev (nil: absent).
	SetInitialize(ctx context.Context, prev *dcs.Initialize, systemID string) error
	// CancelInitialize deletes exactly this incarnation of /initialize.
	CancelInitialize(ctx context.Context, mine dcs.Initialize) error
	// PutConfig writes the dynamic configuration; prev is the version it replaces, 0 for "absent".
	PutConfig(ctx context.Context, prev dcs.Version, raw []byte) error
	// ClearFailover empties /failover if it is still at version prev.
	ClearFailover(ctx context.Context, prev dcs.Version) error
	// PutHistory writes /history, only while leader is still our incarnation of the leader key.
	PutHistory(ctx context.Context, leader dcs.Meta, h dcs.History) error
	// Hints reports changes. The channel is never closed: a lost watch is re-made by the client and
	// shows as Hint{}.
	Hints() <-chan dcs.Hint
	// Close closes the session, so that the member key disappears.
	Close(ctx context.Context) error
}

// EventStore is implemented by a Store that keeps changes of leader.
type EventStore interface {
	// AddEvent appends e to known, those that were read last, only while leader is still our
	// incarnation of the leader key.
	AddEvent(ctx context.Context, leader dcs.Meta, known []dcs.Event, e dcs.Event) error
}

// SyncStore is implemented by a Store that can write /sync. Synchronous replication needs one.
type SyncStore interface {
	// PutSync writes /sync over version prev, only while leader is still our incarnation of the
	// leader key; nil deletes it.
	PutSync(ctx context.Context, leader dcs.Meta, prev dcs.Version, s *dcs.Sync) error
}

// Postgres drives the local server. Package postgres/instance implements it for a real server, and
// package ha/drivertest tests an implementation of your own. The node decides whether and when a
// task runs. The driver only carries it out, and never starts, restarts or promotes by itself.
//
// # Duties of a driver
//
// The methods are called concurrently, also while a task runs. Each returns when its context ends,
// except a task that has reported [postgres.PhaseSignalled].
//
// Observe reports what it has seen just now, and leaves out what it could not see:
//
//   - Always DataDir. With data, also Control (with SystemID, State, Timeline, and Checksums or
//     WALLogHints, without which nothing is rewound), History, Standby and Closed. After a clean
//     stop, Control.CheckpointEnd.
//   - Postmaster exactly while one runs, even if it does not answer: nil tells the node that the
//     server accepts no writes. Each start has another value, and a promotion keeps it.
//   - Accepting and SQL while the server answers. A primary has Timeline, Flush and Senders, each
//     with the member's name as its Application. A standby has InRecovery, Timeline, Received,
//     Replayed and Receiver. It keeps reporting its position when its primary is gone.
//   - SQL.SynchronousStandbyNames and SyncSettled, on a standby as on a primary. In synchronous
//     mode the node sets the names before a promotion, and promotes only when it sees them in
//     force.
//
// Run returns nil only when the task is complete, and an error for a task that it does not know:
//
//   - TaskBootstrap leaves a primary that rejects ordinary clients until TaskOpen, and returns its
//     SystemID. TaskClone leaves a copy of Upstream that is not running.
//   - TaskStart starts a standby unless AsPrimary is set, also without an Upstream, and also on the
//     data of a primary. TaskFollow makes a running standby stream from Upstream. A standby streams
//     under the member's name.
//   - TaskStop reports PhaseSignalled, and returns when no process of the server is left, by
//     Task.By at the latest. It reports Clean, and a primary's End, only after a shutdown
//     checkpoint. A standby that was streaming has then received the WAL up to End.
//   - TaskPromote reports PhaseSignalled, and returns when the server accepts writes on exactly
//     Task.Timeline. After TaskCheckpoint, Control shows that timeline.
//   - TaskLineage reports the SystemID, Timeline and History of Upstream. A former primary cannot
//     rejoin without it, nor without TaskRecover and TaskRewind if it has diverged.
//
// Configure puts the parameters into force on a primary and on a standby, and for the next start.
// With KeepSyncNames it leaves synchronous_standby_names as it is. Exits reports each Postmaster
// that has ended. Kill returns nil if no server runs.
//
// # What else a feature needs
//
//   - A guard from the first moment of a primary on: [Guardable].
//   - Replication slots: EnsureSlots and SQL.Slots. Permanent and logical slots: [SlotKeeper].
//   - The callback on_reload: [Reconfigurer].
//   - A warm cache on the candidate of a switchover: [CacheLister].
//   - Timeouts of a stop, and marks on restored data: [postgres.Revision1] in each observation.
//     Restores and major upgrades: [postgres.Revision2].
//   - Finding a former member that runs outside the cluster: Observation.KnowsMembers,
//     [postgres.TaskFindMember], and the method RememberMembers([]postgres.Upstream, []string). It
//     is told the members' servers and the names of removed members after each read of the store,
//     and must not block.
//   - Handing the last WAL of a crashed primary to a standby: the methods SendWAL and FetchWAL, as
//     instance.Instance has them.
//
// A wrapper needs the method Unwrap() Postgres; see [Config].
type Postgres interface {
	// Observe observes the server once, within the context's deadline. It never fails: what could
	// not be seen is absent.
	Observe(ctx context.Context) postgres.Observation
	// Run carries out one task; phase is called as it goes. At most one task runs at a time.
	Run(ctx context.Context, t postgres.Task, phase func(postgres.Phase)) (postgres.Outcome, error)
	// Configure makes s the settings; files are written and the server is reloaded where that is
	// needed and possible.
	Configure(ctx context.Context, s postgres.Settings) error
	// EnsureSlots creates and drops physical slots so that, among the unused ones, exactly want
	// exist. It is not called if the server is a SlotKeeper.
	EnsureSlots(ctx context.Context, want []string) error
	// Exits reports the exit of each postmaster, whoever started it, as it happens.
	Exits() <-chan postgres.Exit
	// Disturbed reports that something happened to the server while its postmaster kept running:
	// most likely it restarts because a backend was killed. The caller should observe it at once.
	// An implementation that cannot detect this returns nil.
	Disturbed() <-chan postgres.Postmaster
	// Kill ends the server now (SIGKILL), without SQL, locks or waiting for a running task.
	Kill(cause string) error
}

// SlotKeeper is an optional interface of a Postgres that drops only the slots that it is told to
// drop. Without it, a slot that another program creates between two observations is lost.
type SlotKeeper interface {
	// KeepSlots does what o says. It is idempotent.
	KeepSlots(ctx context.Context, o postgres.SlotOrder) error
}

// Reconfigurer is implemented by a Postgres that can tell whether its server was reloaded: the node
// passes that on to Hooks as on_reload.
type Reconfigurer interface {
	// Reconfigure is Postgres.Configure, and reports whether the running server has read its files
	// again.
	Reconfigure(ctx context.Context, s postgres.Settings) (reloaded bool, err error)
}

// Identified is implemented by a Store or Postgres that was made for one node. NewNode refuses that
// of another node, and warns where the clusters differ.
type Identified interface {
	Identity() (scope, name string)
}

// Guardable is implemented by a Postgres that lets the fence hold a server from its first moment
// on. NewNode calls it with its Fence.
type Guardable interface {
	// GuardedBy is called before anything else is asked. A fence that cannot hold servers is
	// ignored.
	GuardedBy(fence any)
}

// Peers asks the other members over REST.
type Peers interface {
	// Poll asks GET /patroni of each in parallel, once, until ctx ends at the latest. The answers
	// are in the order asked.
	Poll(ctx context.Context, members []dcs.Member) []PeerAnswer
	// Await asks m to answer when its position has reached lsn (long poll), until ctx ends.
	Await(ctx context.Context, m dcs.Member, lsn postgres.LSN) (PeerAnswer, error)
	// Failsafe asks POST /failsafe of each in parallel, until ctx ends. members are names and their
	// api_url. A member that does not answer, or answers anything but "Accepted", has not accepted.
	// Neither has one at whose address another agent answers.
	Failsafe(ctx context.Context, members map[string]string, ask FailsafeAsk) []FailsafeAnswer
}

// Fence stops the local PostgreSQL server before the leader lease expires, even if the agent is
// dead or frozen (safety section 5). It acts only on its own host: it does not power off another
// machine, as a fencing device would. Package guard implements it with a separate process, which
// the manual calls the guard, and which ps shows as server-guard.
//
// If it also has the method FiredEarlier() uint64, which must not block, [Status] counts those
// stops of the server too: the ones that were reported to no agent, or to an earlier one.
type Fence interface {
	// Arm tells the fence: this postmaster may be writable until o.Kill. It returns when the fence
	// has acknowledged. The deadlines of an armed fence only ever grow; an order for a postmaster
	// that another agent's fence guards takes that fence over. Once the fence has fired, every
	// order for the same postmaster is refused. For an armed fence, ctx may last almost until the
	// first deadline that it has acknowledged, so its death must be reported through Lost.
	Arm(ctx context.Context, o FenceOrder) error
	// Disarm tells it that the server is down (running is nil), or was seen in recovery with no
	// promotion asked of it (safety 5.5). It is refused while a server other than running is alive.
	Disarm(ctx context.Context, running *postgres.Postmaster) error
	// Lost reports that the fence is gone: it has died, does not answer, or has fired.
	Lost() <-chan FenceLoss
	// Describe says what the fence is, for status: "unfenced", "guard 4711", "guard 4711, not
	// locked in memory".
	Describe() string
}

// Watchdog is a device that resets the whole machine unless it is kept alive: the last line of
// defence, for an agent that is frozen together with its fence (safety section 6). ha/watchdog
// implements it. Its methods are called one at a time.
//
// If it also has the method IsRunning() bool, a new node takes over a device that an earlier agent
// has left running. That method may be called at any time, must neither block nor restart the
// device's timer, and returns false if the state is unknown.
type Watchdog interface {
	// Check reports whether the device could be armed, as far as that can be seen without opening
	// it: opening may start it.
	Check(ctx context.Context) error
	// Arm restarts the device's timer. It opens and starts a device that does not run, and sets the
	// timeout if it differs. It does nothing, and fails, after o.Before. A device that does not
	// take o.Timeout, and counts less than o.Least or more than o.Most instead, is stopped again,
	// and that is an error. The answer says what the device does, even with an error.
	Arm(ctx context.Context, o WatchdogOrder) (WatchdogState, error)
	// Disarm stops the device. One that cannot be stopped continues: that is an error, and the
	// answer says so.
	Disarm(ctx context.Context) (WatchdogState, error)
	// Describe names the device, for status.
	Describe() string
}

// Hooks is notified of the server's state changes, whether or not a command is configured for them.
// Notify must return at once. An implementation that runs commands may end a running one when a
// newer notification comes, except for on_reload, which supersedes no other.
//
// If it also has the method WaitStarted(context.Context), the leader key is released only when that
// has returned, or after a second. So the command that gives up a service address starts before
// that of the next leader.
type Hooks interface {
	Notify(n Notification)
}

// Notification is one callback: on_start, on_stop, on_reload or on_role_change, with Patroni's role
// argument.
type Notification struct {
	Action  string
	Role    dcs.Role
	Command string // the action's command in Settings; empty if none
}

// Clock is the node's time: wall clock at start plus elapsed time that counts suspend
// (CLOCK_BOOTTIME), so it never steps. It may give the same reading twice: the node then dates the
// later event a nanosecond later.
type Clock interface {
	Now() time.Time
	// At sends once when Now has reached t. stop releases the timer.
	At(t time.Time) (fired <-chan struct{}, stop func())
}

// Recorder keeps the flight record. Record must not block.
type Recorder interface {
	Record(e RecordEntry)
}

// Prompter is an optional interface of [Peers]. Without it, standbys are only polled.
type Prompter interface {
	// Prompt is Poll of one member, which also gets the command [CheckStream].
	Prompt(ctx context.Context, m dcs.Member) PeerAnswer
}

// FailsafeAsk is the body of POST /failsafe, with which a leader asks the others to accept it.
type FailsafeAsk = nodeapi.FailsafeAsk

// FailsafeAnswer is one member's response to a [FailsafeAsk], or the lack of one.
type FailsafeAnswer = nodeapi.FailsafeAnswer

// PeerAnswer is one member's response to a poll, or the lack of one. [nodeapi.PeerAnswer] says
// which fields an implementation of [Peers] must set.
type PeerAnswer = nodeapi.PeerAnswer

// FenceLoss reports the end of a fence: its Cause, and whether it Fired, that is, stopped the
// server.
type FenceLoss = nodeapi.FenceLoss

// FenceOrder gives a fence its deadlines for a Postmaster: a fast shutdown at Fast, an immediate
// one at Quit, and SIGKILL at Kill. See [nodeapi.FenceOrder].
type FenceOrder = nodeapi.FenceOrder

// WatchdogOrder arms a watchdog with a Timeout, or keeps it alive. See [nodeapi.WatchdogOrder] for
// its limits.
type WatchdogOrder = nodeapi.WatchdogOrder

// WatchdogState is the state of a watchdog device: whether it is Running, its Timeout, and whether
// it is Endless, that is, cannot be stopped.
type WatchdogState = nodeapi.WatchdogState
