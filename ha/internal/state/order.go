package state

import (
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/postgres"
)

// Restart is the command to restart the server of this node, or to start it where it is down. It is
// answered when the server accepts connections again; a scheduled restart is answered at once.
type Restart struct {
	If RestartIf `json:",omitzero"`
	// Timeout is when a leader that does not come back may be replaced; 0 for
	// primary_start_timeout.
	Timeout time.Duration `json:",omitempty"`
	At      time.Time     `json:",omitzero"` // zero: now
}

// RestartIf holds the conditions for a restart. The zero value has none.
type RestartIf struct {
	Role    dcs.Role `json:",omitempty"`
	Below   int      `json:",omitempty"` // its version is older than this server_version_num: 170005
	Pending bool     `json:",omitempty"` // settings wait for a restart
}

// CancelRestart is the command to forget the restart that is scheduled here.
type CancelRestart struct{}

// Reinitialize is the command to discard this node's data and clone it again. It is answered when
// that work has begun, and refused if it cannot begin.
type Reinitialize struct {
	Force      bool `json:",omitempty"` // end what is in progress first
	FromLeader bool `json:",omitempty"` // and not from a member that is tagged clonefrom
}

func (Restart) command() {}

func (CancelRestart) command() {}

func (Reinitialize) command() {}

// ScheduledRestart is a restart for later. It is forgotten when the server is restarted before.
type ScheduledRestart struct {
	Restart
	Postmaster postgres.Postmaster // the one to restart
	Started    time.Time           // when PostgreSQL says that it started
}

// Order is work on the server that an operator has requested. The ordinary rules carry it out, task
// by task, even in maintenance mode. It lasts until the server is back in its intended state.
type Order struct {
	What       OrderKind
	Since      time.Time
	Command    uint64              `json:",omitempty"` // the command that waits for its end; 0: none
	Before     postgres.Postmaster `json:",omitzero"`  // the server that it began with
	Timeout    time.Duration       `json:",omitempty"`
	FromLeader bool                `json:",omitempty"`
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
