package settings

import "github.com/tanist-ha/tanist/postgres"

// StandbySettings name the primary of another cluster, and its archive.
type StandbySettings struct {
	Host           string `json:",omitempty"` // or several, with commas between them
	Port           int    `json:",omitempty"`
	Slot           string `json:",omitempty"` // of ours, on that server
	RestoreCommand string `json:",omitempty"`
	ArchiveCleanup string `json:",omitempty"`
	ApplyDelay     string `json:",omitempty"` // recovery_min_apply_delay of the member that leads
	// Methods copy that server, or its backup, for the member that leads. None: pg_basebackup.
	Methods []postgres.ReplicaMethod `json:",omitempty"`
}
