package postgres

// Crash is what a crashed primary has left on its disk, read after its last process has ended.
type Crash struct {
	// End is the end of its last complete record, flushed or not. A recovery would replay no more.
	End Position
	// Unfinished reports that the first pages of another record follow End. Standbys may have them.
	Unfinished bool `json:",omitempty"`
	// Replay is how many bytes of WAL a recovery would replay. Counting may stop at 1 GB.
	Replay uint64
	// Slots are the names of all its replication slots.
	Slots []string `json:",omitempty"`
}
