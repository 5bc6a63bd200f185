package state

import (
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/settings"
	"github.com/tanist-ha/tanist/postgres"
)

// PeerAnswer is what one member said, or that it did not.
type PeerAnswer struct {
	Name      string
	Reachable bool   // it answered, and the answer could be read
	Problem   string `json:",omitempty"` // why not
	// what that tells of its agent and machine, in words; "": nothing for certain
	Silence string `json:",omitempty"`
	Says    string `json:",omitempty"` // the reason that its agent gives for what it does
	// why it last released the leader key, or stopped its server after losing the key
	GaveUp       string `json:",omitempty"`
	StartID      string `json:",omitempty"` // random id of that agent's run; ours means that we asked ourselves
	Role         dcs.Role
	State        dcs.State
	InRecovery   bool
	NotStreaming bool `json:",omitempty"` // a standby that says that it receives no log at the moment
	Writable     bool // it is running and not in recovery
	// its agent has the right to let it write, also while it is down: it may be about to start
	Leads bool `json:",omitempty"`
	// the cluster and the name that the agent gives itself; "": it did not say
	Scope          string            `json:",omitempty"`
	SelfName       string            `json:",omitempty"`
	Position       postgres.Position // zero: it reported none
	Tags           settings.Tags
	WatchdogFailed bool `json:",omitempty"`
	// why its server could not be promoted, whatever it says; "": nothing is known
	Unfit    string        `json:",omitempty"`
	SystemID string        `json:",omitempty"`
	Age      time.Duration `json:",omitempty"` // of the observation that the answer rests on
	// LogicalSlots are the usable logical slots of its server; nil: it did not say.
	LogicalSlots []string `json:",omitzero"`

	// LowerBound says that the member may have more WAL than Position: it replays its own after a
	// restart.
	LowerBound bool `json:",omitempty"`
	// Unverified says that this may be so, and the member does not tell: Patroni, or a release
	// before 0.3.0.
	Unverified bool `json:",omitempty"`
	// NeedsData says that it has no position, and will have none without a leader to copy from.
	NoData bool `json:",omitempty"`
	// FailsafeActive says that it leads by failsafe mode, or has accepted a leader that does.
	FailsafeActive bool `json:",omitempty"`

	// Received is how far a standby has received WAL; 0: unknown. Position may be further.
	Received postgres.LSN `json:",omitempty"`
}

// FenceLoss is the end of a fence.
type FenceLoss struct {
	Cause string
	Fired bool // it has ended the server, because its time had come
}

// FenceOrder is what a fence is told.
type FenceOrder struct {
	Postmaster       *postgres.Postmaster // nil: the one that is about to be started
	Fast, Quit, Kill time.Time            // when to end the server, gently first (Budget)
	At               time.Time            // when the order was made
}

// WatchdogOrder is what a watchdog is told.
type WatchdogOrder struct {
	Timeout     time.Duration // the device's timeout, in whole seconds
	Least, Most time.Duration // acceptable timeouts; Most 0: any, as the device cannot be stopped
	Before      time.Time     // a later start would let the device outlive our authority; zero: any time
	At          time.Time     // when the order was made: the machine is not reset before At plus what the device counts
	Renewal     time.Time     // the renewal that the order rests on: when it was sent; zero: none, as nothing can write
}

// WatchdogState is what a watchdog does.
type WatchdogState struct {
	Running bool          // the machine is reset unless the device is kept alive
	Timeout time.Duration `json:",omitempty"` // its timeout
	Endless bool          `json:",omitempty"` // it cannot be stopped
}
