package postgres

import "time"

// Settings is the part of the configuration that may change while the agent runs, local and dynamic
// already merged. Maps and slices are not changed after the value was handed over.
type Settings struct {
	Parameters map[string]string // GUCs to write; names in lower case
	// KeepSyncNames leaves synchronous_standby_names as postgresql.conf has it: an agent that was
	// restarted does not know yet what it is to be.
	KeepSyncNames bool `json:",omitempty"`
	// OwnSyncNames says that synchronous_standby_names among Parameters is the agent's, and not the
	// user's: what an ALTER SYSTEM has left, here or on the server that this one was copied from,
	// would win over it, and is taken out.
	OwnSyncNames bool              `json:",omitempty"`
	Controlled   map[string]string // the GUCs that are the same on all members; given on the command line
	// names in Controlled whose configured value cannot be used: the server keeps the one before,
	// if it has one
	Mistyped     []string `json:",omitempty"`
	HBA          []string // pg_hba.conf; empty: the file is not ours
	Ident        []string
	RecoveryConf map[string]string
	UsePgRewind  bool
	UseSlots     bool
	// as a standby, have copies of the logical slots of the primary
	SyncSlots             bool `json:",omitempty"`
	RemoveOnRewindFailure bool // remove_data_directory_on_rewind_failure
	RemoveOnDiverged      bool // remove_data_directory_on_diverged_timelines
	// bytes of WAL to keep from what a rewind or a new clone discards; 0: none
	KeepDiverged int64 `json:",omitempty"`
	// on_start, on_stop, on_role_change, on_restart, on_reload: a shell-split command
	Callbacks  map[string]string
	PrePromote string
	BeforeStop string
	BaseBackup []string      // options of pg_basebackup, already in the form --name=value
	CtlTimeout time.Duration // pg_ctl_timeout
	Rewind     []string      `json:",omitempty"` // options of pg_rewind, in the same form
	// Roles are settings of servers that have a role: primary, replica, standby_leader.
	Roles map[string]RoleSettings `json:",omitempty"`
	// ReplicaMethods are the ways to copy the cluster into an empty data directory, in the order in
	// which they are tried. None: pg_basebackup.
	ReplicaMethods []ReplicaMethod `json:",omitempty"`
	// StandbyCluster says that the cluster copies another one.
	StandbyCluster bool `json:",omitempty"`
	// OnlyArchive is the restore_command of a standby cluster without a host. A standby remembers
	// it, and replays the rest of that archive when it is promoted.
	OnlyArchive string `json:",omitempty"`
	// StandbySlots is synchronized_standby_slots from PostgreSQL 17 on, unless the user sets that.
	StandbySlots string `json:",omitempty"`
	// Feedback turns hot_standby_feedback on for a standby, as SyncSlots does: for copies of
	// logical slots on it or below it in a cascade.
	Feedback bool `json:",omitempty"`
	// KeepStandbySlots leaves it as postgresql.conf has it: what it should be is not known yet.
	KeepStandbySlots bool `json:",omitempty"`
}

// ReplicaMethod is a way to copy the cluster: pg_basebackup, or a user command that restores a
// backup.
type ReplicaMethod struct {
	Name    string   // MethodBaseBackup: only Name counts
	Command string   `json:",omitempty"` // a shell-split command
	Args    []string `json:",omitempty"` // follow the command, as --name=value
	// Plain: the agent adds no arguments. Otherwise the command gets --scope, --role, --datadir and
	// --connstring.
	Plain    bool `json:",omitempty"`
	NoLeader bool `json:",omitempty"` // works without a server to copy from
	KeepData bool `json:",omitempty"` // makes use of what is left in the data directory
}

// MethodBaseBackup is the name of the ReplicaMethod that copies a running server by pg_basebackup.
const MethodBaseBackup = "basebackup"
