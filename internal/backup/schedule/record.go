package schedule

import (
	"crypto/rand"
	"slices"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/dcs"
)

// The functions of this file compute the next value of /backups. They do no I/O.

// retryPauses are the pauses between the attempts for one due time.
var retryPauses = []time.Duration{time.Minute, 15 * time.Minute}

const (
	// interruptionPause lets the tool of the former leader, or of the former agent, end.
	interruptionPause = 10 * time.Second
	// maxClockSkew is how far a leader's clock may be behind that of the one before.
	maxClockSkew = time.Hour
)

// RecordOf returns a copy of /backups, or a new record if there is none.
func RecordOf(keys *dcs.Cluster) dcs.Backups {
	if keys.Backups == nil {
		return dcs.Backups{Data: dataOf(keys)}
	}
	return *keys.Backups
}

// RestorableFrom is the earliest recovery target, or zero if that is unknown.
func RestorableFrom(keys *dcs.Cluster) time.Time { return restorableFrom(keys.Backups, keys) }

// restorableFrom ignores a record from before a major upgrade or its rollback.
func restorableFrom(b *dcs.Backups, keys *dcs.Cluster) time.Time {
	if b == nil || keys.Initialize == nil || !strings.HasPrefix(b.Data, keys.Initialize.SystemID) {
		return time.Time{}
	}
	return b.RestorableFrom
}

const requestPrefix = "request-"

// NewRequest returns a value for Backups.Request.
func NewRequest(kind dcs.BackupKind) dcs.BackupRun {
	return dcs.BackupRun{ID: requestPrefix + newID(), Kind: kind}
}

func isRequested(run dcs.BackupRun) bool { return strings.HasPrefix(run.ID, requestPrefix) }

func newID() string { return rand.Text()[:10] }

// dataOf is the value of Backups.Data for the cluster's present data.
func dataOf(keys *dcs.Cluster) string {
	data := "unknown"
	if keys.Initialize != nil && keys.Initialize.SystemID != "" {
		data = keys.Initialize.SystemID
	}
	if u := keys.CurrentUpgrade(); u != nil && u.ID != "" {
		data += " upgrade " + u.ID
	}
	if r := keys.CurrentRestore(); r != nil {
		data += " restore " + r.ID
	}
	return data
}

// applySchedule lets a new schedule start at its next time.
func applySchedule(b *dcs.Backups, s Schedule, now time.Time) {
	for _, kind := range dcs.BackupKinds() {
		job, times := b.Job(kind), s[kind]
		switch {
		case times.Text == "":
			job.Schedule, job.Next = "", time.Time{}
			if kind != dcs.BackupFull || !b.Outdated || !s.TakesBackups() {
				settle(job)
			}
		case times.Text != job.Schedule, job.Next.After(times.Next(now.Add(maxClockSkew))):
			if job.Schedule = times.Text; job.Next.IsZero() || job.Next.After(now) { // else it is still due
				job.Next = times.Next(now).UTC()
			}
		}
		if job.TryAt.After(now.Add(maxClockSkew)) { // written by a clock that was wrong
			job.TryAt = now
		}
	}
}

// noteData makes a full backup due after a restore, an upgrade or a rollback.
func noteData(b *dcs.Backups, keys *dcs.Cluster, s Schedule, now time.Time) {
	if data := dataOf(keys); data != b.Data {
		b.Data, b.Outdated, b.RestorableFrom = data, true, restorableFrom(b, keys)
		isVerifyDue := !b.Verify.Due.IsZero()
		for _, kind := range dcs.BackupKinds() {
			job := b.Job(kind)
			*job = dcs.BackupJob{Schedule: job.Schedule, Next: job.Next}
		}
		if isVerifyDue {
			makeDue(&b.Verify, now)
		}
	}
	if b.Outdated && s.TakesBackups() && b.Full.Due.IsZero() {
		makeDue(&b.Full, now)
	}
	if keys.UnfinishedSwitch() == "" {
		b.HeldSince = time.Time{}
	} else if b.HeldSince.IsZero() {
		b.HeldSince = now
	}
}

// noteDueTimes merges the due times that have passed into one run of each job.
func noteDueTimes(b *dcs.Backups, s Schedule, now time.Time) {
	for kind, times := range s {
		job := b.Job(kind)
		due := job.Next
		if due.IsZero() || due.After(now) {
			continue
		}
		if job.Next = times.Next(now).UTC(); kind == dcs.BackupIncremental && b.Outdated {
			job = &b.Full
		}
		makeDue(job, due)
	}
}

// noteVerified accepts a test restore that an operator has run, or that has outlasted its leader.
func noteVerified(b *dcs.Backups, v *dcs.Verified) {
	if v == nil || b.Verify.Due.IsZero() {
		return
	}
	if run := VerifiedRun(v); !run.Began.Before(b.Verify.Due.Add(-time.Second)) { // At is rounded down
		b.Verify.Success, b.Verify.Failure = run, dcs.BackupRun{}
		settle(&b.Verify)
	}
}

// VerifiedRun describes a test restore that has succeeded.
func VerifiedRun(v *dcs.Verified) dcs.BackupRun {
	return dcs.BackupRun{
		Kind: dcs.BackupVerify, Member: v.Member, Began: v.At.Add(-v.Took).Truncate(time.Second), Ended: v.At,
	}
}

func makeDue(job *dcs.BackupJob, due time.Time) {
	if job.Failures = 0; job.Due.IsZero() {
		job.Due = due
	}
	if job.TryAt.IsZero() || due.Before(job.TryAt) {
		job.TryAt = due
	}
}

func settle(job *dcs.BackupJob) {
	job.Due, job.TryAt, job.FirstTry, job.Failures = time.Time{}, time.Time{}, time.Time{}, 0
}

// choose returns the kind of job to start now, or "". A request comes first, and then the job that
// has waited longest.
func choose(b *dcs.Backups, now time.Time) (chosen dcs.BackupKind) {
	if slices.ContainsFunc(dcs.BackupKinds(), func(kind dcs.BackupKind) bool {
		last := b.Job(kind).Failure
		return last.Interrupted && now.Sub(last.Ended).Abs() < interruptionPause
	}) {
		return ""
	}
	if b.Request.ID != "" {
		if b.Request.Kind == dcs.BackupIncremental && !b.Outdated {
			return dcs.BackupIncremental
		}
		return dcs.BackupFull
	}
	isReady := func(job *dcs.BackupJob) bool { return !job.TryAt.IsZero() && !job.TryAt.After(now) }
	for _, kind := range dcs.BackupKinds() {
		job := b.Job(kind)
		if isReady(job) && (chosen == "" || job.TryAt.Before(b.Job(chosen).TryAt)) {
			chosen = kind
		}
	}
	switch {
	case chosen == dcs.BackupIncremental && isReady(&b.Full):
		return dcs.BackupFull
	case chosen == dcs.BackupVerify && b.Outdated && isReady(&b.Full):
		return dcs.BackupFull // the older backups may not fit the data
	}
	return chosen
}

// finish records the end of b.Running.
func finish(b *dcs.Backups, run dcs.BackupRun) {
	b.Running, run.Progress = dcs.BackupRun{}, ""
	if run.ID == b.Request.ID {
		b.Request, b.Answer = dcs.BackupRun{}, run
	} else if isRequested(run) && run.Error != "" {
		return // it was cancelled, which must not hide the error of a scheduled one
	}
	job := b.Job(run.Kind)
	if run.Error == "" || run.Complete {
		succeed(b, run)
		return
	}
	if job.Failure = run; isRequested(run) || job.Due.IsZero() {
		return
	}
	if job.Failures == 0 {
		job.FirstTry = run.Began
	}
	switch job.Failures++; {
	case job.Failures > len(retryPauses):
		job.TryAt = time.Time{}
	case !run.Interrupted:
		job.TryAt = run.Ended.Add(retryPauses[job.Failures-1])
	}
}

// succeed records a run that must not be repeated. The error of a complete backup stays visible
// until the next backup of either kind.
func succeed(b *dcs.Backups, run dcs.BackupRun) {
	job := b.Job(run.Kind)
	if job.Success, job.Failure = run, (dcs.BackupRun{}); run.Error != "" {
		job.Failure = run
	}
	switch settle(job); {
	case run.Kind == dcs.BackupFull:
		b.Outdated, b.Incremental.Failure = false, dcs.BackupRun{}
		settle(&b.Incremental)
	case run.Kind == dcs.BackupIncremental && b.Full.Failure.Complete:
		b.Full.Failure = dcs.BackupRun{}
	}
}
