package state

import (
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/postgres"
)

// Action is one step that a decision requests. Each belongs to a lane, and a lane runs one action
// at a time. Every action that has begun ends in exactly one event that carries its id.
type Action interface {
	lane() Lane
	// Name is a short verb for logs: "renew", "start task".
	Name() string
}

// Lane runs one action at a time. An action on one lane never waits for another lane.
type Lane uint8

// The lanes. LaneNow is for actions that complete at once. LanePeer stands for one lane per member.
const (
	LaneNow Lane = iota
	LaneStore
	LanePostgres
	LaneObserve
	LaneFence
	LaneConfigure
	LaneSlots
	LaneFailsafe
	LaneWatchdog
	LanePeer
	numLanes
)

// Actions on the store. What they send is taken from the view when they begin, so that it cannot be
// older than the decision.
type (
	// LoadCluster reads everything, linearizably.
	LoadCluster struct{}
	// KeepSession extends the session of the member key.
	KeepSession struct{ Request dcs.KeepAlive }
	// AcquireKey asks for the leader key.
	AcquireKey struct{ Request dcs.Acquire }
	// RenewKey asks for proof that the leader key is ours.
	RenewKey struct{ Request dcs.Renew }
	// ReleaseKey releases the leader key; from the moment it begins there is no authority.
	ReleaseKey struct{ Request dcs.Release }
	// ExpireKey deletes the keys of another leader, whose recorded lease has expired.
	ExpireKey struct{ Request dcs.Expire }
	// Publish writes the member key.
	Publish struct{ Member dcs.MemberData }
	// ClaimInitialize takes the right to bootstrap the cluster.
	ClaimInitialize struct{}
	// WriteInitialize writes the system identifier over what was read.
	WriteInitialize struct {
		Prev     *dcs.Initialize
		SystemID string
	}
	// DropInitialize releases the right to bootstrap the cluster.
	DropInitialize struct{ Mine dcs.Initialize }
	// WriteConfig writes the dynamic configuration where there is none.
	WriteConfig struct {
		Prev dcs.Version
		Raw  []byte
	}
	// ClearFailover empties a request that is done or cannot be done.
	ClearFailover struct {
		Version dcs.Version
		Why     string
	}
	// WriteEvent records in the store how this node became leader.
	WriteEvent struct {
		Leader dcs.Meta
		Known  []dcs.Event `json:",omitempty"`
		Event  dcs.Event
	}
	// WriteSync writes /sync, or deletes it.
	WriteSync struct {
		Leader dcs.Meta
		Prev   dcs.Version
		Sync   *dcs.Sync `json:",omitempty"`
	}
	// WriteHistory publishes the list of timeline switches.
	WriteHistory struct {
		Leader  dcs.Meta
		History dcs.History
	}
)

// Actions on the server.
type (
	// RunTask begins work on the server.
	RunTask struct {
		Task postgres.Task
		Why  Why // what it is part of
		// Ailment describes the health problem for which the server is stopped. It is empty if the
		// task has another reason.
		Ailment string `json:",omitempty"`
		// ForConsumers says that a start is closed only to keep logical consumers out.
		ForConsumers bool `json:",omitempty"`
		// Successor is the only member that a hand-over for Ailment may go to; empty for any.
		Successor string `json:",omitempty"`
		// Warm (checkpoint) is a member whose cache is warmed meanwhile. WarmFor limits that,
		// unless it is 0.
		Warm    *dcs.Member   `json:",omitempty"`
		WarmFor time.Duration `json:",omitempty"`
		// Source (fetch WAL) is the leader whose agent sends the WAL for Token.
		Source *dcs.Member `json:",omitempty"`
		Token  string      `json:"-"`
	}
	// CancelTask asks the running task to end; it still ends by its own event.
	CancelTask struct {
		Task  uint64
		Cause string
		// Overdue says that the task has used up its time, which counts as its failure.
		Overdue bool `json:",omitempty"`
	}
	// GiveUpRequest ends the request to the store that is in progress; its own event follows, with
	// an unknown outcome.
	GiveUpRequest struct {
		Request uint64
		Cause   string
	}
	// KillServer kills the server immediately.
	KillServer struct{ Cause string }
	// Observe observes the server.
	Observe struct{}
	// Configure applies the settings to the server.
	Configure struct{ Settings postgres.Settings }
	// EnsureSlots maintains the slots of members, and those that the configuration names.
	EnsureSlots struct {
		Want []string // member slots that must exist
		// Named are the slots of the configuration that must exist.
		Named []postgres.NamedSlot `json:",omitempty"`
		// Drop are dropped first, unless they are in use.
		Drop []string `json:",omitempty"`
		// Advance is how far each unused slot may advance.
		Advance map[string]postgres.LSN `json:",omitempty"`
		// Free keep their WAL, but must stop holding back old rows.
		Free []string `json:",omitempty"`
		// Leave are existing slots that stay, for a Postgres that is not a SlotKeeper.
		Leave []string `json:",omitempty"`
		// Adopt are slots of the configuration that another program created.
		Adopt []string `json:",omitempty"`
	}
)

// Actions on peers, the fence, the watchdog and the node itself.
type (
	// PollPeer asks a member for its status.
	PollPeer struct{ Member dcs.Member }
	// AwaitPeer asks a member to respond when it has received the WAL up to LSN.
	AwaitPeer struct {
		Member dcs.Member
		LSN    postgres.LSN
	}
	// AskFailsafe asks each member of /failsafe, except for us, to accept us as leader while the
	// store is unreachable: POST /failsafe.
	AskFailsafe struct {
		Members map[string]string // names and their api_url
		Ask     FailsafeAsk
	}
	// ArmFence tells the guard until when the server may be writable.
	ArmFence struct{ Order FenceOrder }
	// DisarmFence tells the guard that the server is down or in recovery.
	DisarmFence struct{ Running *postgres.Postmaster }
	// CheckWatchdog checks whether the watchdog could be armed.
	CheckWatchdog struct{}
	// ArmWatchdog starts the watchdog, or keeps it alive.
	ArmWatchdog struct{ Order WatchdogOrder }
	// DisarmWatchdog stops the watchdog.
	DisarmWatchdog struct{}
	// EndHandover forgets the hand-over: it is done, or (with Why) it has failed and its request is
	// to be cleared.
	EndHandover struct{ Why string }
	// ForgetClaim forgets the right to bootstrap the cluster.
	ForgetClaim struct{}
	// AbortUpgrade ends this member's part in the major upgrade.
	AbortUpgrade struct{ Why string }
	// SetSyncNames sets the wanted value of synchronous_standby_names. Without Managed, the user's
	// own value applies again.
	SetSyncNames struct {
		Managed bool
		Value   string
	}
	// SetOrder starts an operator's order, or ends it if Order is nil.
	SetOrder struct {
		Order *Order `json:",omitempty"`
	}
	// ScheduleRestart schedules a restart; nil cancels it.
	ScheduleRestart struct {
		Restart *ScheduledRestart `json:",omitempty"`
	}
	// Reply answers a command.
	Reply struct {
		Command uint64
		Promise *Promise `json:",omitempty"` // Failsafe: it is accepted
		Refused string   `json:",omitempty"` // why the request is refused
		Off     bool     `json:",omitempty"` // Failsafe: because the mode is off
	}
	// Quit ends the node. Problem is set if it ends because continuing would be wrong.
	Quit struct{ Problem string }
)

// Why says what a task is part of, where that matters for what follows it.
type Why string

// Reasons for tasks.
const (
	WhyDemote       Why = "demote"     // authority lost or ending: no hand-over
	WhySwitchover   Why = "switchover" // hand over on request
	WhyShutdown     Why = "shutdown"   // the agent stops; hand over if we lead
	WhyCrash        Why = "crash"      // the server ended by itself
	WhyCatchUp      Why = "catch-up"   // no synchronous standby caught up after a crash: one must lead
	WhyOutside      Why = "outside"    // somebody else has begun the shutdown
	WhyRejoin       Why = "rejoin"
	WhyFound        Why = "found"    // bootstrap a new cluster
	WhySettings     Why = "settings" // a restart gives the server the settings that it needs
	WhySlots        Why = "slots"    // a start takes over the logical slots of the leader
	WhyRestart      Why = "restart"  // an operator requested it
	WhyRestore      Why = "restore"  // the cluster switches to other data
	WhyUpgrade      Why = "upgrade"  // the cluster switches to another major version
	WhyReinitialize Why = "reinitialize"
	WhyStandby      Why = "standby cluster" // a primary becomes a standby of a remote one
)

func (LoadCluster) lane() Lane { return LaneStore }

func (KeepSession) lane() Lane { return LaneStore }

func (AcquireKey) lane() Lane { return LaneStore }

func (RenewKey) lane() Lane { return LaneStore }

func (ReleaseKey) lane() Lane { return LaneStore }

func (ExpireKey) lane() Lane { return LaneStore }

func (Publish) lane() Lane { return LaneStore }

func (ClaimInitialize) lane() Lane { return LaneStore }

func (WriteInitialize) lane() Lane { return LaneStore }

func (DropInitialize) lane() Lane { return LaneStore }

func (WriteConfig) lane() Lane { return LaneStore }

func (ClearFailover) lane() Lane { return LaneStore }

func (WriteHistory) lane() Lane { return LaneStore }

func (WriteEvent) lane() Lane { return LaneStore }

func (WriteSync) lane() Lane { return LaneStore }

func (SetSyncNames) lane() Lane { return LaneNow }

func (RunTask) lane() Lane { return LanePostgres }

func (CancelTask) lane() Lane { return LaneNow }

func (GiveUpRequest) lane() Lane { return LaneNow }

func (KillServer) lane() Lane { return LaneNow }

func (Observe) lane() Lane { return LaneObserve }

func (Configure) lane() Lane { return LaneConfigure }

func (EnsureSlots) lane() Lane { return LaneSlots }

func (PollPeer) lane() Lane { return LanePeer }

func (AskFailsafe) lane() Lane { return LaneFailsafe }

func (AwaitPeer) lane() Lane { return LanePeer }

func (ArmFence) lane() Lane { return LaneFence }

func (DisarmFence) lane() Lane { return LaneFence }

func (CheckWatchdog) lane() Lane { return LaneWatchdog }

func (ArmWatchdog) lane() Lane { return LaneWatchdog }

func (DisarmWatchdog) lane() Lane { return LaneWatchdog }

func (Reply) lane() Lane { return LaneNow }

func (Quit) lane() Lane { return LaneNow }

func (EndHandover) lane() Lane { return LaneNow }

func (ForgetClaim) lane() Lane { return LaneNow }

func (AbortUpgrade) lane() Lane { return LaneNow }

func (SetOrder) lane() Lane { return LaneNow }

func (ScheduleRestart) lane() Lane { return LaneNow }

// Name implements Action.
func (LoadCluster) Name() string { return "load" }

func (KeepSession) Name() string { return "keep session" }

func (AcquireKey) Name() string { return "acquire" }

func (RenewKey) Name() string { return "renew" }

func (ReleaseKey) Name() string { return "release" }

func (ExpireKey) Name() string { return "expire" }

func (Publish) Name() string { return "publish" }

func (ClaimInitialize) Name() string { return "claim initialize" }

func (WriteInitialize) Name() string { return "write initialize" }

func (DropInitialize) Name() string { return "drop initialize" }

func (WriteConfig) Name() string { return "write config" }

func (ClearFailover) Name() string { return "clear failover" }

func (WriteEvent) Name() string { return "write event" }

func (WriteSync) Name() string { return "write sync" }

func (SetSyncNames) Name() string { return "set sync names" }

func (WriteHistory) Name() string { return "write history" }

func (a RunTask) Name() string { return string(a.Task.Kind) }

func (CancelTask) Name() string { return "cancel task" }

func (GiveUpRequest) Name() string { return "give up request" }

func (KillServer) Name() string { return "kill" }

func (Observe) Name() string { return "observe" }

func (Configure) Name() string { return "configure" }

func (EnsureSlots) Name() string { return "slots" }

func (a PollPeer) Name() string { return "poll " + a.Member.Name }

func (a AwaitPeer) Name() string { return "await " + a.Member.Name }

func (AskFailsafe) Name() string { return "ask failsafe" }

func (ArmFence) Name() string { return "arm fence" }

func (DisarmFence) Name() string { return "disarm fence" }

func (CheckWatchdog) Name() string { return "check watchdog" }

func (ArmWatchdog) Name() string { return "arm watchdog" }

func (DisarmWatchdog) Name() string { return "disarm watchdog" }

func (Reply) Name() string { return "reply" }

func (Quit) Name() string { return "quit" }

func (EndHandover) Name() string { return "end hand-over" }

func (ForgetClaim) Name() string { return "forget claim" }

// Name implements [Action].
func (AbortUpgrade) Name() string { return "abort upgrade" }

func (SetOrder) Name() string { return "set order" }

func (ScheduleRestart) Name() string { return "schedule restart" }

// Request is an action that the machine has begun.
type Request struct {
	ID       uint64
	Action   Action
	Sent     time.Time // what a confirmed authority is dated from (safety 1.2)
	Deadline time.Time // zero: none
}

// LaneOf returns the lane of an action. It is not a method because package ha would export that.
func LaneOf(a Action) Lane { return a.lane() }

// PromptPeer is PollPeer that also tells a standby that commits wait for its stalled stream.
type PromptPeer struct{ Member dcs.Member }

func (PromptPeer) lane() Lane { return LanePeer }

// Name implements Action.
func (a PromptPeer) Name() string { return "prompt " + a.Member.Name }

// IsLaneFree reports whether a lane can take an action.
func (v *View) IsLaneFree(l Lane) bool { return v.Lanes[l].ID == 0 }
