package ha

import "github.com/tanist-ha/tanist/ha/internal/state"

// Action is one step that a decision requests. Each belongs to a lane, and a lane runs one action
// at a time. Every action that has begun ends in exactly one event that carries its id.
type Action = state.Action

// Lane runs one action at a time. An action on one lane never waits for another lane.
type Lane = state.Lane

// The lanes. LaneNow is for actions that complete at once. LanePeer stands for one lane per member.
const (
	LaneNow       = state.LaneNow
	LaneStore     = state.LaneStore
	LanePostgres  = state.LanePostgres
	LaneObserve   = state.LaneObserve
	LaneFence     = state.LaneFence
	LaneConfigure = state.LaneConfigure
	LaneSlots     = state.LaneSlots
	LaneFailsafe  = state.LaneFailsafe
	LaneWatchdog  = state.LaneWatchdog
	LanePeer      = state.LanePeer
)

// Actions on the store. What they send is taken from the view when they begin, so that it cannot be
// older than the decision.
type (
	// LoadCluster reads everything, linearizably.
	LoadCluster = state.LoadCluster
	// KeepSession extends the session of the member key.
	KeepSession = state.KeepSession
	// AcquireKey asks for the leader key.
	AcquireKey = state.AcquireKey
	// RenewKey asks for proof that the leader key is ours.
	RenewKey = state.RenewKey
	// ReleaseKey releases the leader key; from the moment it begins there is no authority.
	ReleaseKey = state.ReleaseKey
	// ExpireKey deletes the keys of another leader, whose recorded lease has expired.
	ExpireKey = state.ExpireKey
	// Publish writes the member key.
	Publish = state.Publish
	// ClaimInitialize takes the right to bootstrap the cluster.
	ClaimInitialize = state.ClaimInitialize
	// WriteInitialize writes the system identifier over what was read.
	WriteInitialize = state.WriteInitialize
	// DropInitialize releases the right to bootstrap the cluster.
	DropInitialize = state.DropInitialize
	// WriteConfig writes the dynamic configuration where there is none.
	WriteConfig = state.WriteConfig
	// ClearFailover empties a request that is done or cannot be done.
	ClearFailover = state.ClearFailover
	// WriteEvent records in the store how this node became leader.
	WriteEvent = state.WriteEvent
	// WriteSync writes /sync, or deletes it.
	WriteSync = state.WriteSync
	// WriteHistory publishes the list of timeline switches.
	WriteHistory = state.WriteHistory
)

// Actions on the server.
type (
	// RunTask begins work on the server.
	RunTask = state.RunTask
	// CancelTask asks the running task to end; it still ends by its own event.
	CancelTask = state.CancelTask
	// GiveUpRequest ends the request to the store that is in progress; its own event follows, with
	// an unknown outcome.
	GiveUpRequest = state.GiveUpRequest
	// KillServer kills the server immediately.
	KillServer = state.KillServer
	// Observe observes the server.
	Observe = state.Observe
	// Configure applies the settings to the server.
	Configure = state.Configure
	// EnsureSlots maintains the slots of members, and those that the configuration names.
	EnsureSlots = state.EnsureSlots
)

// Actions on peers, the fence, the watchdog and the node itself.
type (
	// PollPeer asks a member for its status: PollPeer{Member: m}, with a dcs.Member. The answer
	// arrives in the Peers of the [View].
	PollPeer = state.PollPeer
	// AwaitPeer asks a member to respond when it has received the WAL up to LSN.
	AwaitPeer = state.AwaitPeer
	// AskFailsafe asks each member of /failsafe, except for us, to accept us as leader while the
	// store is unreachable: POST /failsafe.
	AskFailsafe = state.AskFailsafe
	// ArmFence tells the guard until when the server may be writable.
	ArmFence = state.ArmFence
	// DisarmFence tells the guard that the server is down or in recovery.
	DisarmFence = state.DisarmFence
	// CheckWatchdog checks whether the watchdog could be armed.
	CheckWatchdog = state.CheckWatchdog
	// ArmWatchdog starts the watchdog, or keeps it alive.
	ArmWatchdog = state.ArmWatchdog
	// DisarmWatchdog stops the watchdog.
	DisarmWatchdog = state.DisarmWatchdog
	// EndHandover forgets the hand-over: it is done, or (with Why) it has failed and its request is
	// to be cleared.
	EndHandover = state.EndHandover
	// ForgetClaim forgets the right to bootstrap the cluster.
	ForgetClaim = state.ForgetClaim
	// AbortUpgrade ends this member's part in the major upgrade.
	AbortUpgrade = state.AbortUpgrade
	// SetSyncNames sets the wanted value of synchronous_standby_names. Without Managed, the user's
	// own value applies again.
	SetSyncNames = state.SetSyncNames
	// SetOrder starts an operator's order, or ends it if Order is nil.
	SetOrder = state.SetOrder
	// ScheduleRestart schedules a restart; nil cancels it.
	ScheduleRestart = state.ScheduleRestart
	// Reply answers a command.
	Reply = state.Reply
	// Quit ends the node. Problem is set if it ends because continuing would be wrong.
	Quit = state.Quit
)

// Why says what a task is part of, where that matters for what follows it.
type Why = state.Why

// Reasons for tasks.
const (
	WhyDemote       = state.WhyDemote
	WhySwitchover   = state.WhySwitchover
	WhyShutdown     = state.WhyShutdown
	WhyOutside      = state.WhyOutside
	WhyCrash        = state.WhyCrash
	WhyCatchUp      = state.WhyCatchUp
	WhyRejoin       = state.WhyRejoin
	WhyFound        = state.WhyFound
	WhySettings     = state.WhySettings
	WhySlots        = state.WhySlots
	WhyRestart      = state.WhyRestart
	WhyReinitialize = state.WhyReinitialize
	WhyRestore      = state.WhyRestore
	WhyUpgrade      = state.WhyUpgrade
	WhyStandby      = state.WhyStandby
)

// Request is an action that the machine has begun.
type Request = state.Request

// PromptPeer is PollPeer that also tells a standby that commits wait for its stalled stream.
type PromptPeer = state.PromptPeer

// OfferWAL lets a standby fetch the WAL of our stopped server up to End, and then polls it.
type OfferWAL = state.OfferWAL

// RunCheckpoint makes the server write its changed pages. It occupies no lane: the next [RunTask]
// or RunCheckpoint cancels it. A [Machine] requests it as a RunTask with postgres.TaskCheckpoint.
type RunCheckpoint = state.RunCheckpoint

// EndDrain lets a stop go on that waits for routers.
type EndDrain = state.EndDrain
