package ha

import "github.com/tanist-ha/tanist/ha/internal/state"

// Event is a fact for Fold. Events that end an action carry its id; one that belongs to an earlier
// action of the same lane is dropped.
type Event = state.Event

// Events from outside.
type (
	// Tick says that time has passed.
	Tick = state.Tick
	// Hinted says that the store changed below a key; "" means anything may have changed.
	Hinted = state.Hinted
	// Exited says that a postmaster has ended.
	Exited = state.Exited
	// Disturbed says that something happened to the server while its postmaster kept running.
	Disturbed = state.Disturbed
	// FenceLost says that the guard has died, does not answer, or has fired.
	FenceLost = state.FenceLost
	// ClockJumped says that the machine's wall clock has jumped against the node's own.
	ClockJumped = state.ClockJumped
	// FindingsChanged gives the findings for the member key.
	FindingsChanged = state.FindingsChanged
	// RoutersChanged gives the Count of routers that a planned stop waits for, and some Names.
	RoutersChanged = state.RoutersChanged
	// ShutdownAsked says that the agent should end.
	ShutdownAsked = state.ShutdownAsked
	// SettingsChanged brings the settings that were passed to [Node.Reload].
	SettingsChanged = state.SettingsChanged
	// Commanded brings a command of REST or of an embedder.
	Commanded = state.Commanded
	// CommandDropped says that nobody waits for the answer any more.
	CommandDropped = state.CommandDropped
)

// Events that end or accompany actions. Sent is when the action began.
type (
	// Begun is folded by the machine itself when it hands out an action.
	Begun = state.Begun
	// Loaded ends LoadCluster. Settings is set when the dynamic configuration differs from the last
	// one seen.
	Loaded = state.Loaded
	// SessionKept ends KeepSession.
	SessionKept = state.SessionKept
	// Acquired ends AcquireKey.
	Acquired = state.Acquired
	// Renewed ends RenewKey.
	Renewed = state.Renewed
	// Released ends ReleaseKey.
	Released = state.Released
	// Claimed ends ClaimInitialize.
	Claimed = state.Claimed
	// Wrote ends every other write to the store; What is the action's name.
	Wrote = state.Wrote
	// Observed ends Observe.
	Observed = state.Observed
	// TaskPhase is a milestone of the running task.
	TaskPhase = state.TaskPhase
	// TaskDone ends RunTask.
	TaskDone = state.TaskDone
	// Configured ends Configure.
	Configured = state.Configured
	// SlotsEnsured ends EnsureSlots.
	SlotsEnsured = state.SlotsEnsured
	// PeerAnswered ends PollPeer, PromptPeer, AwaitPeer and OfferWAL.
	PeerAnswered = state.PeerAnswered
	// FailsafeAnswered ends AskFailsafe.
	FailsafeAnswered = state.FailsafeAnswered
	// FenceArmed ends ArmFence. Fence is what the fence is now: another process may have taken the
	// place of the one that was armed before.
	FenceArmed = state.FenceArmed
	// WatchdogChecked ends CheckWatchdog.
	WatchdogChecked = state.WatchdogChecked
	// WatchdogArmed ends ArmWatchdog.
	WatchdogArmed = state.WatchdogArmed
	// WatchdogDisarmed ends DisarmWatchdog.
	WatchdogDisarmed = state.WatchdogDisarmed
	// FenceDisarmed ends DisarmFence.
	FenceDisarmed = state.FenceDisarmed
)

// FaultKind says what is known after a request that did not succeed.
type FaultKind = state.FaultKind

// Kinds of faults. Only FaultUnknown leaves open whether the request had its effect.
const (
	FaultConflict    = state.FaultConflict
	FaultUnknown     = state.FaultUnknown
	FaultUnavailable = state.FaultUnavailable
	FaultSessionLost = state.FaultSessionLost
	FaultRefused     = state.FaultRefused
	FaultOutOfFiles  = state.FaultOutOfFiles
	FaultWALGone     = state.FaultWALGone
	FaultOther       = state.FaultOther
)

// Fault is an error as a value that a flight record can hold. A nil *Fault is success.
type Fault = state.Fault
