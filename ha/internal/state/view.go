package state

import (
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/ha/internal/settings"
	"github.com/tanist-ha/tanist/ha/nodeapi"
	"github.com/tanist-ha/tanist/postgres"
)

// View is what a node knows: facts with their times, and the state of work in progress. Fold
// derives a new view from each event. Nothing that a view points to is changed afterwards, so views
// can be kept and compared.
//
// Package ha exports this type and its parts, so their fields can never change. A new field goes
// into Internal, which is not API: that of the view, or that of the part with which it is reset.
type View struct {
	Self     Self              // this node's identity
	Settings settings.Settings // the settings in force
	Asked    settings.Timeouts // the configured timeouts, before Mixed changes them in Settings
	Mixed    bool              // a live member does not run tanist
	// LastTTL is the largest ttl in effect before the present one. It counts until that much time
	// has passed since TTLChanged (safety: W).
	LastTTL    time.Duration
	LeastTTL   time.Duration // the smallest earlier ttl; a failsafe promise may be this short
	TTLChanged time.Time     // when the ttl last changed
	Store      StoreView     // the cluster as last read
	Session    SessionView   // our session in the store
	Lease      Lease         // our hold on the leader key
	Initialize ClaimView     // our right to bootstrap the cluster
	Local      LocalView     // our server as last observed
	Task       *TaskView     // the task in progress on the server; nil if none
	LastTask   *TaskResult   // how the last task ended; nil if none has
	// Results is how the last task of each kind ended.
	Results map[postgres.TaskKind]*TaskResult `json:",omitempty"`

	Handover      *Handover   // our hand-over of the leader key; nil if none
	FailedRequest dcs.Version // the last /failover that could not be carried out
	FailedWhy     string      // why FailedRequest failed
	RequestSeen   time.Time   // when the present /failover was first read
	ConfigRaw     []byte      // the dynamic configuration in effect; nil if none is known
	// ConfigRefused is why the configuration in the store is not in effect; empty if it is.
	ConfigRefused   string  `json:",omitempty"`
	PromoteFailures int     // failed promotions under the present lease
	Vacancy         Vacancy // the last leader, and since when there is none
	// Newest is the highest timeline ever seen. The store may have lost it, or be unreachable.
	Newest   postgres.Timeline
	Changed  StoreChange         // set after the store was wiped, restored or replaced
	Peers    map[string]PeerView // the last response of each polled member, by name
	Fence    FenceView           // what the guard has acknowledged
	Failsafe FailsafeView        // the members and promises of failsafe mode
	Watchdog WatchdogView        // what the watchdog has acknowledged
	Rejoin   Rejoin              // our WAL compared with the leader's
	Lanes    [numLanes]Flight    // the action in progress on each lane
	// Failed is when each action last failed, by its name. A success removes the entry.
	Failed map[string]time.Time `json:",omitempty"`

	Configured ConfiguredView // the settings and slots that were applied to the server
	Sync       SyncView       `json:",omitzero"`  // our synchronous_standby_names
	Succession Succession     `json:",omitzero"`  // how we became leader
	GaveUp     string         `json:",omitempty"` // why we last gave up the leader key
	Pause      PauseView      `json:",omitzero"`  // maintenance mode

	AbsentSlots map[string]AbsentSlot // slots of members without a member key, by slot name
	Commands    []PendingCommand      // commands that wait for a reply
	Order       *Order                `json:",omitempty"` // an operator's order in progress; nil if none
	Scheduled   *ScheduledRestart     `json:",omitempty"` // a restart for later; nil if none

	Shutdown  time.Time     // when the agent was told to end; zero if it was not
	Adopted   bool          // the agent found the server writable, and has no authority yet
	TookOver  bool          // we have requested the leader key of our earlier run
	AskedTTL  time.Duration // the ttl last requested for our session
	Problem   string        // why bootstrapping the cluster failed
	Demotions uint64        // stops of the server for lack of authority or of a guard
	ClockJump ClockJump     // the last jump of the wall clock
	Killed    time.Time     // when the server was last killed outside of a task
	Fatal     string        // why the node cannot continue
	Done      bool          // the node has ended

	// Now is the current time while rules are evaluated, and zero otherwise.
	Now time.Time `json:",omitzero"`
	// Due is when the rules must be evaluated again (see [View.Before]). It is set only while they
	// are evaluated.
	Due time.Time

	// Standbys is the progress of the standbys of a synchronous primary, by member. A member
	// whose key has expired stays in it while commits may wait for its sender.
	Standbys map[string]StandbyProgress `json:",omitempty"`
	// CommitsBlocked is since when our primary has lacked the standbys that its commits need.
	CommitsBlocked time.Time `json:",omitzero"`
	// WroteUntil is when our server last accepted writes. It is zero once another member leads.
	WroteUntil time.Time `json:",omitzero"`
	// GaveUpAt is WroteUntil as of GaveUp, in the form of the member key.
	GaveUpAt uint64 `json:",omitempty"`
	// Findings go into our member key. No decision of this node depends on them.
	Findings []finding.Finding `json:",omitempty"`
	// Routers are those that a planned stop of the primary waits for.
	Routers RoutersChanged `json:",omitzero"`

	Internal ViewInternal `json:",omitzero"`
}

// ViewInternal is the part of [View] that is not API.
type ViewInternal struct {
	// GaveUpKind is the kind of GaveUp.
	GaveUpKind nodeapi.GaveUpKind `json:",omitempty"`
	// FenceFault is the kind of Fence.Problem.
	FenceFault FaultKind `json:",omitempty"`
	// SentTimeline is the timeline that a renewal has sent for /status since the last read of the
	// store. A leader does not read the store again for its own writes.
	SentTimeline uint32 `json:",omitempty"`
	// ReloadIgnored is when we last released the leader key because our standby had not read
	// synchronous_standby_names within W.
	ReloadIgnored time.Time `json:",omitzero"`
	// PlaceholderOf is the standby whose checkpointer knows StandbyPlaceholder, or the next list.
	PlaceholderOf postgres.Postmaster `json:",omitzero"`
	// KeptSyncNames means that the last Configure left synchronous_standby_names as it was.
	KeptSyncNames bool `json:",omitempty"`
	// Checkpoint runs beside the rules, unlike a task.
	Checkpoint     CheckpointView `json:",omitzero"`
	CheckpointCall CheckpointCall `json:",omitzero"`
	Data           DataView       `json:",omitzero"` // whether our data may lack WAL that we had
	// Unwritable is since when this node has known no primary on which a new client could write. It
	// is zero if there is one, or none is expected.
	Unwritable time.Time `json:",omitzero"`
	// Delays show whether this node is short of CPU time.
	Delays Delays `json:",omitzero"`
	// OlderConfig is a /config of a restored store that is not in force.
	OlderConfig OlderConfig `json:",omitzero"`
	// Deviations are the settings for tools that differ from ConfigRaw, as a JSON object.
	Deviations string `json:",omitempty"`
	// Commit is the oldest one that waits for a synchronous standby.
	Commit  WaitingCommit `json:",omitzero"`
	Renewal SeenRenewal   `json:",omitzero"`
	// Rewritten are the members whose keys were written again since the store changed.
	Rewritten []string `json:",omitempty"`
	// LostRoster are all members from before a [LostPause]. It is not a field of that, because
	// [PauseView] was released as a comparable type.
	LostRoster []dcs.RosterEntry `json:",omitempty"`
	// FormerSlots are the logical slots that a wipe or restore of the store has taken from /status.
	FormerSlots map[string]FormerSlot `json:",omitempty"`
	// Outside is the last former member that was found running without a key in this store.
	Outside OutsideMember `json:",omitzero"`
	// MissedWAL is whether the last leader may have written on after this member was shut down.
	MissedWAL MissedWAL `json:",omitzero"`
	// HandedOver is set only in flight records of 0.6.0.
	HandedOver postgres.Position `json:",omitzero"`
	// Yield is the member that this node last let go first in an election.
	Yield  Yield        `json:",omitzero"`
	Reinit ReinitAdvice `json:",omitzero"`
	// SlotRestart is since when our standby is next to restart for copies of logical slots. It
	// moves on while another one goes first, and is zero if no restart is due.
	SlotRestart time.Time `json:",omitzero"`
	// Upgrade is our part in the last major upgrade that was requested.
	Upgrade UpgradeView `json:",omitzero"`
	// WasMember means that the agent found a cached dynamic configuration when it started, so its
	// data directory has run under tanist or Patroni before.
	WasMember bool `json:",omitempty"`
	// CacheWasEmpty means that it looked and found none. An agent without a cache knows neither.
	CacheWasEmpty bool `json:",omitempty"`
	// WatchdogLeftRunning means that the device ran when this agent started, and that the agent has
	// neither opened it nor given up on it.
	WatchdogLeftRunning bool `json:",omitempty"`
}

// Flight is an action in progress on a lane.
type Flight struct {
	ID    uint64 // 0: the lane is free
	Since time.Time
	Name  string
	Given bool // abandoned: the node no longer waits for its result
}

// PendingCommand waits for an answer.
type PendingCommand struct {
	ID      uint64
	Command Command
	At      time.Time
}
