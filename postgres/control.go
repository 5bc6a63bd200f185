package postgres

// Control is what tanist uses of pg_control (PostgreSQL documentation, pg_controldata).
type Control struct {
	SystemID string // decimal
	State    ControlState
	// of the latest checkpoint
	Timeline Timeline
	// where the latest checkpoint record starts
	Checkpoint LSN
	// where that record ends, when it is a shutdown checkpoint; see func CheckpointEnd. Not in
	// pg_control: added by code that can read the WAL
	CheckpointEnd       LSN      `json:",omitempty"`
	MinRecoveryEnd      LSN      `json:",omitempty"`
	MinRecoveryTimeline Timeline `json:",omitempty"`
	// of a backup whose recovery has not become consistent yet
	BackupStart, BackupEnd                                                               LSN  `json:",omitempty"`
	BackupEndRequired                                                                    bool `json:",omitempty"`
	Checksums                                                                            bool
	WALLogHints                                                                          bool
	MaxConnections, MaxWorkerProcesses, MaxWALSenders, MaxPreparedXacts, MaxLocksPerXact int
	CatalogVersion                                                                       uint32
	// bytes in a WAL segment
	WALSegmentSize int `json:",omitempty"`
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
