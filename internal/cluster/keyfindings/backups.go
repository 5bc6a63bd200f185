package keyfindings

import (
	"cmp"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/ha/nodeapi"
)

const (
	// backupGrace is how late a job may start. It outlasts a failover.
	backupGrace = 5 * time.Minute
	// heldWarningAfter is when a repository in which nothing expires becomes a risk.
	heldWarningAfter = 7 * 24 * time.Hour
)

// OfBackups reports the due times of the backup schedule that have no success.
func OfBackups(now time.Time, c *dcs.Cluster, s *nodeapi.Settings) (all []finding.Finding) {
	if !s.Backups.HasSchedule() || s.StandbyCluster {
		return nil
	}
	b, leader := cmp.Or(c.Backups, &dcs.Backups{}), c.LeaderName()
	for _, kind := range dcs.BackupKinds() {
		if s.Backups.Expression(kind) != "" && b.Job(kind).Schedule == "" && leader != "" {
			all = append(all, finding.Newf(finding.BackupOverdue, "", "the leader %s does not follow the schedule "+
				"of %ss", leader, kind.Noun()))
		} else if f, ok := ofBackupJob(now, b, kind, leader); ok {
			all = append(all, f)
		}
	}
	if command := c.UnfinishedSwitch(); command != "" && !b.HeldSince.IsZero() && s.Backups.TakesBackups() {
		f := finding.Newf(finding.BackupExpiryHeld, "", "no backup expires before the last %s is finished (hint: run "+
			"tanistctl %[1]s --finish when you no longer need a rollback)", command)
		if f.Since = b.HeldSince; now.Sub(b.HeldSince) >= heldWarningAfter {
			f.Severity = finding.Warning
		}
		all = append(all, f)
	}
	if s.Backups.TakesBackups() {
		all = append(all, ofMissingBackups(c, b)...)
	}
	return all
}

func ofMissingBackups(c *dcs.Cluster, b *dcs.Backups) (all []finding.Finding) {
	if UpgradeLacksBackup(c) { // a backup that fails or is late has its own warning
		f := finding.Newf(finding.BackupMissing, "", "PostgreSQL %d has no backup yet, so no commit since the "+
			"upgrade can be restored (hint: tanistctl backup --status shows the progress)", c.Upgrade.Major)
		f.Severity = finding.Info
		all = append(all, f)
	}
	if b.Lacking != "" {
		all = append(all, finding.New(finding.BackupMissing, "", "pgBackRest's "+b.Lacking))
	}
	return all
}

// UpgradeLacksBackup reports whether the agents have completed no backup since a major upgrade.
func UpgradeLacksBackup(c *dcs.Cluster) bool {
	u, b := c.CurrentUpgrade(), c.Backups
	if u == nil || u.ID == "" || u.Undoes != "" || c.CurrentRestore() != nil {
		return false
	}
	return b == nil || !strings.HasPrefix(b.Data, u.SystemID) || b.Full.Success.ID+b.Incremental.Success.ID == ""
}

func ofBackupJob(now time.Time, b *dcs.Backups, kind dcs.BackupKind, leader string) (f finding.Finding, ok bool) {
	job := b.Job(kind)
	isBusy := b.Running.ID != "" && b.Running.Leader == leader
	isLate := func(due time.Time) bool { return !due.IsZero() && now.Sub(due) > backupGrace }
	last := job.Failure
	hasFailed := !job.Due.IsZero() && last.ID != "" && !last.Complete && !last.Ended.Before(job.Due)
	// An interruption needs no operator while the next attempt is under way.
	isResumed := last.Interrupted && job.Failures <= 1 && (isBusy || !isLate(last.Ended))
	switch {
	case isBusy && b.Running.Kind == kind && isLate(job.Next) && (!hasFailed || isResumed):
		f = finding.Newf(finding.BackupOverdue, "", "the %s that began at %s on %s still runs, and the next one "+
			"is due", kind.Noun(), stamp(b.Running.Began), b.Running.Member)
		f.Since = job.Next
	case hasFailed:
		f = finding.Newf(finding.BackupFailed, "", "the %s that was due at %s has failed on %s: %s",
			kind.Noun(), stamp(job.Due), last.Member, last.Error)
		if usual, _ := finding.Lookup(f.Kind); f.Remedy != usual.Remedy {
			// The error's hint only removes the cause, and the finding lasts until a success.
			f.Remedy += "; then run " + repeatCommand(kind)
		}
		if f.Since = last.Ended; isResumed {
			f.Severity = finding.Info
		}
	case isBusy && b.Running.Kind != kind && isLate(job.FirstUnmet()) && takesLong(now, b):
		f = finding.Newf(finding.BackupOverdue, "", "the %s that was due at %s waits for the %s that began at %s",
			kind.Noun(), stamp(job.FirstUnmet()), b.Running.Kind.Noun(), stamp(b.Running.Began))
		f.Since = job.FirstUnmet()
	case !isBusy && isLate(job.FirstUnmet()):
		f = finding.Newf(finding.BackupOverdue, "", "the %s that was due at %s has not started", kind.Noun(),
			stamp(job.FirstUnmet()))
		f.Since = job.FirstUnmet()
	case last.Complete:
		f = finding.Newf(finding.BackupFailed, "", "the %s %s is complete, but the tool has then failed on %s: %s",
			kind.Noun(), last.Label, last.Member, last.Error)
		f.Since, f.Remedy = last.Ended, "fix the cause, and wait for the next backup: an extra full backup would "+
			"expire an older one"
	}
	return f, f.Kind != ""
}

func repeatCommand(kind dcs.BackupKind) string {
	if kind == dcs.BackupVerify {
		return "tanistctl restore --verify"
	}
	return "tanistctl backup"
}

// takesLong reports whether the running job may hang. Others wait for a long one every time, which
// must not raise an alert.
func takesLong(now time.Time, b *dcs.Backups) bool {
	last := b.Job(b.Running.Kind).Success
	return now.Sub(b.Running.Began) > max(time.Hour, 2*last.Ended.Sub(last.Began))
}

func stamp(t time.Time) string { return t.UTC().Format("2006-01-02 15:04 UTC") }
