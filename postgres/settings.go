package postgres

import "time"

// Settings is the part of the configuration that may change while the agent runs, local and dynamic
// already merged. Maps and slices are not changed after the value was handed over.
type Settings struct {
	Parameters map[string]string // GUCs to write; names in lower case
	// KeepSyncNames leaves synchronous_standby_names unchanged in postgresql.conf. A restarted
	// agent does not know the right value yet.
	KeepSyncNames bool `json:",omitempty"`
	// OwnSyncNames means that the agent, not the user, set synchronous_standby_names in Parameters.
	// A value from ALTER SYSTEM (run here or on the source of a copy) would override it, and is
	// removed.
	OwnSyncNames bool              `json:",omitempty"`
	Controlled   map[string]string // the GUCs that are the same on all members; given on the command line
	// DefaultLocks means that nobody has set max_locks_per_transaction, so that its default may
	// depend on the server's version.
	DefaultLocks bool `json:",omitempty"`
	// Mistyped lists the names in Controlled whose configured value is invalid. The server keeps
	// its previous value, if it has one.
	Mistyped     []string `json:",omitempty"`
	HBA          []string // pg_hba.conf; empty: the file is not ours
	Ident        []string
	RecoveryConf map[string]string
	UsePgRewind  bool
	UseSlots     bool
	// SyncSlots makes a standby keep copies of the primary's logical slots.
	SyncSlots             bool `json:",omitempty"`
	RemoveOnRewindFailure bool // remove_data_directory_on_rewind_failure
	RemoveOnDiverged      bool // remove_data_directory_on_diverged_timelines
	// KeepDiverged is how many bytes to keep of the WAL that a rewind or a new clone discards.
	KeepDiverged int64 `json:",omitempty"`
	// Callbacks maps on_start, on_stop, on_role_change, on_restart and on_reload to commands, which
	// are split into words as by a shell.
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
	// KeepStandbySlots leaves synchronized_standby_slots unchanged in postgresql.conf, because the
	// right value is not known yet.
	KeepStandbySlots bool `json:",omitempty"`
	// Backup is the tool that takes and restores backups.
	Backup BackupTool `json:",omitzero"`
}

// BackupTool is a program that restores base backups.
type BackupTool struct {
	Name         string `json:",omitempty"` // "pgbackrest", "barman" or "custom"; empty if there is none
	Command      string `json:",omitempty"` // shell-split; the tool's usual command if empty
	BarmanServer string `json:",omitempty"` // Barman's name for the cluster; the scope if empty
}

// ReplicaMethod is a way to copy the cluster: pg_basebackup, or a user command that restores a
// backup.
type ReplicaMethod struct {
	Name    string   // MethodBaseBackup: only Name counts
	Command string   `json:",omitempty"` // a shell-split command
	Args    []string `json:",omitempty"` // follow the command, as --name=value
	// Plain means that the agent adds no arguments. Otherwise the command gets --scope, --role,
	// --datadir and --connstring.
	Plain    bool `json:",omitempty"`
	NoLeader bool `json:",omitempty"` // works without a server to copy from
	KeepData bool `json:",omitempty"` // makes use of what is left in the data directory
}

// MethodBaseBackup is the name of the ReplicaMethod that copies a running server by pg_basebackup.
const MethodBaseBackup = "basebackup"
