package nodeapi

import (
	"time"

	"github.com/tanist-ha/tanist/dcs"
)

// BackupSettings are tanist.backups: when the leader takes and tests backups. Package agent follows
// them, and no rule reads them.
type BackupSettings struct {
	// Full, Incremental and Verify are cron expressions such as "0 1 * * 0" or "@daily", or empty
	// for never.
	Full        string `json:",omitempty"`
	Incremental string `json:",omitempty"`
	Verify      string `json:",omitempty"`
	Timezone    string `json:",omitempty"` // of the expressions; UTC if empty
	// Command takes a backup in place of the backup tool's own command. It is split into words.
	Command string        `json:",omitempty"`
	Timeout time.Duration `json:",omitempty"` // of one attempt; zero means 24 hours
}

// Expression returns the schedule of one kind of job.
func (s BackupSettings) Expression(kind dcs.BackupKind) string {
	switch kind {
	case dcs.BackupIncremental:
		return s.Incremental
	case dcs.BackupVerify:
		return s.Verify
	}
	return s.Full
}

// TakesBackups reports whether full or incremental backups are scheduled.
func (s BackupSettings) TakesBackups() bool { return s.Full != "" || s.Incremental != "" }

// HasSchedule reports whether any job is scheduled.
func (s BackupSettings) HasSchedule() bool { return s.TakesBackups() || s.Verify != "" }
