// Package upgrade has what the agents and tanistctl exchange about a major upgrade.
package upgrade

import (
	"time"

	"github.com/tanist-ha/tanist/postgres"
)

// Request names an upgrade, and a member's part in it.
type Request struct {
	ID    string `json:"id"`    // becomes a part of file names: see restoring.IsPlainName
	Major int    `json:"major"` // the new version
	// Leads is set for the member that runs pg_upgrade. Its server must be the primary.
	Leads bool `json:"leads,omitempty"`
	// DropSlots accepts the loss of logical replication slots that pg_upgrade cannot keep: those of
	// PostgreSQL 16 and older, and those on standbys.
	DropSlots bool `json:"drop_slots,omitempty"`
}

// Problem is one reason against an upgrade.
type Problem struct {
	Text string `json:"text"`
	Hint string `json:"hint,omitempty"`
}

// Report is the result of a member's check. The upgrade may begin if it has no problems.
type Report struct {
	From    int    `json:"from,omitempty"`    // the major version of the data
	BinDir  string `json:"bin_dir,omitempty"` // of the new version
	Version string `json:"version,omitempty"` // of those binaries, such as 17.5
	// Checksums must not be off on a standby if they are on at the leader, whose pg_control it
	// gets.
	Checksums bool      `json:"checksums,omitempty"`
	Problems  []Problem `json:"problems,omitempty"`
	// Notes say what the operator must know beforehand, or do afterwards.
	Notes []string `json:"notes,omitempty"`

	// The others are set by the leader only.
	Databases int `json:"databases,omitempty"`
	Relations int `json:"relations,omitempty"` // tables, indexes and sequences outside of the catalog
	// Downtime estimates how long the conversion and the standbys' links take.
	Downtime time.Duration `json:"downtime_ns,omitempty"`
}

// Stage says how far an upgrade has changed a member's files.
type Stage string

// The stages.
const (
	// Untouched means that the data directory is as it was. A check may have left files beside it.
	Untouched Stage = ""
	// Building means that the new directory is incomplete, and that the old one may be disabled.
	Building Stage = "building"
	// Built means that the new directory is complete and durable, and that the old one is disabled.
	Built Stage = "built"
)

// Local is the state of an upgrade on one member, as its disk records it.
type Local struct {
	Stage Stage  `json:"stage,omitempty"`
	ID    string `json:"id,omitempty"`
	From  int    `json:"from,omitempty"`
	To    int    `json:"to,omitempty"`
	// OldSystemID and Checkpoint identify the leader's shutdown checkpoint before pg_upgrade.
	OldSystemID string       `json:"old_system_id,omitempty"`
	Checkpoint  postgres.LSN `json:"checkpoint,omitempty"`

	// The others are set in the stage Built.
	SystemID string `json:"system_id,omitempty"` // of the new directory
	// NewCheckpoint is the latest checkpoint of the new directory.
	NewCheckpoint postgres.LSN `json:"new_checkpoint,omitempty"`
	// LastCheckpoint is that of the leader's old directory, after pg_upgrade's own server has
	// stopped.
	LastCheckpoint postgres.LSN  `json:"last_checkpoint,omitempty"`
	Took           time.Duration `json:"took_ns,omitempty"`  // by pg_upgrade, or by a standby's links
	Bytes          int64         `json:"bytes,omitempty"`    // that a standby has received
	Warnings       []string      `json:"warnings,omitempty"` // of pg_upgrade
}
