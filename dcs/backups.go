package dcs

import (
	"context"
	"time"
)

// BackupKind is one of the jobs of the backup schedule.
type BackupKind string

// The kinds of jobs.
const (
	BackupFull        BackupKind = "full"
	BackupIncremental BackupKind = "incremental"
	BackupVerify      BackupKind = "verify" // a test restore
)

// Backups is the key /backups: what the leader has done about the backup schedule, and what it does
// next. No election reads it.
type Backups struct {
	// Data identifies the data that the record is about. It changes with each restore, major
	// upgrade and rollback.
	Data string `json:"data"`
	// Outdated means that there has been no full backup since Data changed.
	Outdated bool `json:"outdated,omitempty"`
	// HeldSince is since when old backups must not expire, or zero. See [Cluster.UnfinishedSwitch].
	HeldSince time.Time `json:"held_since,omitzero"`
	// Kept are the backups that Barman was told to keep for that reason, separated by spaces.
	Kept string `json:"kept,omitempty"`
	// RestorableFrom is the earliest recovery target, or zero if that is unknown. Lacking names the
	// repositories that have no recent backup, for people. Both are as of the last backup.
	RestorableFrom time.Time `json:"restorable_from,omitzero"`
	Lacking        string    `json:"lacking,omitempty"`

	Full        BackupJob `json:"full,omitzero"`
	Incremental BackupJob `json:"incremental,omitzero"`
	Verify      BackupJob `json:"verify,omitzero"`

	Running BackupRun `json:"running,omitzero"`
	// Request is a backup that an operator waits for. It gets the ID of the request, and is
	// cancelled if the request is deleted. Answer is the last of those that has ended.
	Request BackupRun `json:"request,omitzero"`
	Answer  BackupRun `json:"answer,omitzero"`
}

// BackupJob is the state of one kind of job.
type BackupJob struct {
	Schedule string    `json:"schedule,omitempty"` // the cron expression and the time zone of Next
	Next     time.Time `json:"next,omitzero"`      // the first due time that the leader has not seen pass
	Due      time.Time `json:"due,omitzero"`       // the oldest due time before that without a success
	// Failures counts the attempts since the last due time. TryAt is the earliest time for another
	// one, or zero if none is left.
	Failures int       `json:"failures,omitempty"`
	TryAt    time.Time `json:"try_at,omitzero"`
	FirstTry time.Time `json:"first_try,omitzero"` // when the first of those attempts began
	Success  BackupRun `json:"success,omitzero"`   // the last one
	// Failure is the last one since Success. It is the same run if that is Complete.
	Failure BackupRun `json:"failure,omitzero"`
}

// BackupRun is one attempt at a job. The zero value stands for none.
type BackupRun struct {
	ID       string     `json:"id,omitempty"`
	Kind     BackupKind `json:"kind,omitempty"`
	Member   string     `json:"member,omitempty"` // that does the work
	Leader   string     `json:"leader,omitempty"` // that has started it
	Began    time.Time  `json:"began,omitzero"`
	Ended    time.Time  `json:"ended,omitzero"`
	Progress string     `json:"progress,omitempty"` // while it runs
	Label    string     `json:"label,omitempty"`    // the backup's name in the tool, if that is known
	Warnings string     `json:"warnings,omitempty"` // of the tool, one per line
	Error    string     `json:"error,omitempty"`
	// Interrupted means that the cause of Error is a restore, or the end of a leader or its agent.
	Interrupted bool `json:"interrupted,omitempty"`
	// Complete means that the repository has the backup and its WAL, in spite of Error.
	Complete bool `json:"complete,omitempty"`
}

// BackupKinds lists the kinds of jobs, in the order in which they run if they are due together.
func BackupKinds() []BackupKind { return []BackupKind{BackupFull, BackupIncremental, BackupVerify} }

// Noun names the job in a sentence, as in "full backup".
func (k BackupKind) Noun() string {
	if k == BackupVerify {
		return "test restore"
	}
	return string(k) + " backup"
}

// Job returns the state of one kind of job. It points into b.
func (b *Backups) Job(k BackupKind) *BackupJob {
	switch k {
	case BackupIncremental:
		return &b.Incremental
	case BackupVerify:
		return &b.Verify
	}
	return &b.Full
}

// FirstUnmet returns the oldest due time without a success, which is in the future if all is well.
// It is zero if there is none.
func (j *BackupJob) FirstUnmet() time.Time {
	if j.Due.IsZero() {
		return j.Next
	}
	return j.Due
}

func (b Backups) isValid() bool { return b.Data != "" }

// UnfinishedSwitch returns "restore" or "upgrade" if the last one, or its rollback, still awaits
// --finish. Otherwise it returns "".
func (c *Cluster) UnfinishedSwitch() string {
	if r := c.CurrentRestore(); r != nil && !r.Finished {
		return "restore"
	}
	if u := c.CurrentUpgrade(); u != nil && u.ID != "" && !u.Finished {
		return "upgrade"
	}
	return ""
}

// PutBackups replaces /backups. prev is the result of the last Load. It returns ErrConflict if that
// key has changed since, or if another leader was elected.
func (c *Client) PutBackups(ctx context.Context, prev *Cluster, b Backups) error {
	// Each election reserves a timeline. On Kubernetes, renewals would wait for a request that
	// compares the leader key itself.
	return c.putRecord(ctx, keyBackups, b, []Cond{
		versionCond(c.prefix+keyTanist, prev.Reserved.Version), versionCond(c.prefix+keyBackups, prev.BackupsVersion),
	})
}
