package postgres

// Control is what tanist uses of pg_control (PostgreSQL documentation, pg_controldata).
type Control struct {
	SystemID   string // decimal
	State      ControlState
	Timeline   Timeline // of the latest checkpoint
	Checkpoint LSN      // start of the latest checkpoint record

	// CheckpointEnd is the end of that record, if it is a shutdown checkpoint (see func
	// CheckpointEnd). It is not in pg_control: code that can read the WAL adds it.
	CheckpointEnd LSN `json:",omitempty"`
	// Padding is the number of bytes without data before a primary's shutdown checkpoint: with
	// archive_mode, the shutdown switches to a new WAL segment first. It is 0 if there are none, or
	// if that is unknown. It is read from the WAL too.
	Padding             LSN      `json:",omitempty"`
	MinRecoveryEnd      LSN      `json:",omitempty"`
	MinRecoveryTimeline Timeline `json:",omitempty"`

	// These three describe a backup whose recovery has not reached consistency yet.
	BackupStart       LSN  `json:",omitempty"`
	BackupEnd         LSN  `json:",omitempty"`
	BackupEndRequired bool `json:",omitempty"`

	// Without Checksums or WALLogHints, the node does not rewind this server.
	Checksums          bool
	WALLogHints        bool
	MaxConnections     int
	MaxWorkerProcesses int
	MaxWALSenders      int
	MaxPreparedXacts   int
	MaxLocksPerXact    int
	CatalogVersion     uint32
	WALSegmentSize     int `json:",omitempty"` // in bytes
}

// ControlState is the cluster state that pg_control records.
type ControlState string

// The states that pg_controldata prints.
const (
	ControlStartingUp         ControlState = "starting up"
	ControlShutDown           ControlState = "shut down"
	ControlShutDownInRecovery ControlState = "shut down in recovery"
	ControlShuttingDown       ControlState = "shutting down"
	ControlCrashRecovery      ControlState = "in crash recovery"
	ControlArchiveRecovery    ControlState = "in archive recovery"
	ControlInProduction       ControlState = "in production"
)

// SharedMemory lists the settings, as pg_control records them, that must not be lower on a standby
// than on its primary.
func (c *Control) SharedMemory() map[string]int {
	if c == nil {
		return nil
	}
	return map[string]int{
		"max_connections":           c.MaxConnections,
		"max_worker_processes":      c.MaxWorkerProcesses,
		"max_wal_senders":           c.MaxWALSenders,
		"max_prepared_transactions": c.MaxPreparedXacts,
		"max_locks_per_transaction": c.MaxLocksPerXact,
	}
}
