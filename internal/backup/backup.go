// Package backup is what the scheduler of backups and the REST API need of a member's backup
// tool.
package backup

import (
	"context"
	"errors"
	"time"

	"github.com/tanist-ha/tanist/postgres"
)

// Service runs the backup tool on one member.
type Service interface {
	// Check returns why the tool, or the command that replaces it, could not take a backup here. It
	// starts no program.
	Check(tool postgres.BackupTool, command string) error
	// Prepare creates pgBackRest's stanza on a primary. On a standby it checks that the repository
	// has that stanza.
	Prepare(ctx context.Context, tool postgres.BackupTool, isPrimary bool) error
	// Take takes a backup of the primary. The result is valid even with an error.
	Take(ctx context.Context, o Order) (Result, error)
}

// ErrRestoreBegun ends a backup that might expire the one from which the cluster is restored.
var ErrRestoreBegun = errors.New("a restore of the cluster has begun")

// Order describes one backup.
type Order struct {
	Tool        postgres.BackupTool
	Command     string // replaces the tool's backup command, if it is set
	Incremental bool
	Urgent      bool // somebody waits, so the first checkpoint is not spread
	// AfterUpgrade means that the repository may not know the data's major version yet.
	AfterUpgrade bool
	SystemID     string // of the cluster's present data
	// FirstAttempt is set in a retry. A complete backup that has ended since is not taken again.
	FirstAttempt time.Time
	// KeepOld forbids the expiry of older backups. Kept is that of the last Result.
	KeepOld bool
	Kept    []string
	// WillKeep stores the next value of Kept, before Barman marks them: a crash must not lose one.
	WillKeep func(ctx context.Context, kept []string) error
	Progress func(string)
}

// Result is what the tool has reported.
type Result struct {
	Label    string
	Warnings []string
	// Kept are the backups that Barman keeps because of KeepOld.
	Kept []string
	// IsComplete means that the repository has the backup and its WAL, even if Take has failed.
	IsComplete bool
	Coverage   *Coverage // nil if the repository could not be listed
}

// Coverage is what the repositories have of the cluster's present data.
type Coverage struct {
	From    time.Time // the earliest recovery target; zero if there is no backup
	Lacking string    // names the repositories that have no recent backup, for people
}

// ArchiveChecker is a Service that can look for gaps in the archive.
type ArchiveChecker interface {
	// CheckArchive reads the repository. It fails if that is not possible with the tool.
	CheckArchive(ctx context.Context, tool postgres.BackupTool, q WindowQuery) (Window, error)
}

// WindowQuery says where the cluster is.
type WindowQuery struct {
	SystemID string
	Timeline postgres.Timeline // 0 stands for that of the newest backup
	// LastArchived is the last file for which archive_command has succeeded. It may be empty.
	LastArchived string
}

// Window is the latest range of time for which the repositories have a backup and all WAL.
type Window struct {
	From time.Time `json:"from,omitzero"` // zero if no backup has its WAL
	// EndsAt is zero unless a gap ends the range. It is when the last segment before was archived.
	EndsAt time.Time `json:"ends_at,omitzero"`
	// Gaps are the newest ones, without the WAL that has expired. Unchecked says what part of the
	// archive was left out. Both are for people.
	Gaps      []string `json:"gaps,omitempty"`
	Unchecked string   `json:"unchecked,omitempty"`
}
