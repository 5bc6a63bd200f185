package state

import (
	"time"

	"github.com/tanist-ha/tanist/postgres"
)

// Order is work on the server that an operator has requested. The ordinary rules carry it out, task
// by task, even in maintenance mode. It lasts until the server is back in its intended state.
type Order struct {
	What       OrderKind
	Since      time.Time
	Command    uint64              `json:",omitempty"` // the command that waits for its end; 0: none
	Before     postgres.Postmaster `json:",omitzero"`  // the server that it began with
	Timeout    time.Duration       `json:",omitempty"`
	FromLeader bool                `json:",omitempty"`

	Internal OrderInternal `json:",omitzero"`
}

// OrderInternal is the part of [Order] that is not API.
type OrderInternal struct {
	// Prepared is when the checkpoint before a standby's restart was done, in synchronous mode.
	Prepared time.Time `json:",omitzero"`
}

// OrderKind is what an operator has asked for.
type OrderKind string

// The orders.
const (
	OrderRestart      OrderKind = "restart"
	OrderReinitialize OrderKind = "reinitialize"
	// OrderSwitchover brings the old leader back as a standby in maintenance mode.
	OrderSwitchover OrderKind = "switchover"
	OrderTransition OrderKind = "transition" // what was in progress when maintenance mode began
)
