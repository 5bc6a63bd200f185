package operate

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/internal/backup/schedule"
	"github.com/tanist-ha/tanist/internal/cluster/overview"
	"github.com/tanist-ha/tanist/internal/hinted"
	"github.com/tanist-ha/tanist/internal/isotime"
)

// BackUpOptions are the options of [Cluster.BackUp].
type BackUpOptions struct {
	// Incremental asks for an incremental backup. The first one after a restore or a major upgrade
	// is full nevertheless.
	Incremental bool
	Progress    func(Progress)
}

// backupStartTimeout is how long a leader that runs no other job may leave a request waiting.
const backupStartTimeout = 2 * time.Minute

// BackUp has the leader take a backup now, or after the job that it is running. It needs a backup
// tool, but no schedule, and makes one attempt. The tool's warnings are reported as [Warning]. The
// end of ctx cancels the backup.
func (c *Cluster) BackUp(ctx context.Context, o BackUpOptions) (dcs.BackupRun, error) {
	request := schedule.NewRequest(dcs.BackupFull)
	if o.Incremental {
		request.Kind = dcs.BackupIncremental
	}
	err := c.changeBackups(ctx, func(keys *dcs.Cluster, b *dcs.Backups) error {
		if b.Request.ID != "" {
			return refuse(Conflict, "another command has requested a %s, which has not ended", b.Request.Kind.Noun()).
				hinted("tanistctl backup --status shows its progress")
		}
		b.Request = request
		return checkLeaderBacksUp(keys)
	})
	if _, isRefused := errors.AsType[*Refusal](err); isRefused {
		return dcs.BackupRun{}, err
	}
	w := backupWatch{id: request.ID, report: o.Progress, busyAt: time.Now()}
	if err == nil {
		_, err = poll(ctx, storePollInterval, noLimit, func() (bool, error) { return w.look(c.Keys(ctx)) })
	}
	if err != nil {
		c.withdrawBackup(ctx, request.ID, o.Progress)
		return dcs.BackupRun{}, err
	}
	run := w.answer
	for warning := range strings.Lines(run.Warnings) {
		w.report.printf(Warning, run.Member, "the backup tool: %s", strings.TrimSpace(warning))
	}
	if run.Error != "" {
		reason, hint := hinted.Split(run.Error)
		if run.Complete {
			return run, withHint(fmt.Errorf("the %s %s is complete, but the tool has then failed on %s: %s",
				run.Kind.Noun(), run.Label, run.Member, reason), "another full backup may expire an older one")
		}
		return run, withHint(fmt.Errorf("the %s on %s has failed: %s", run.Kind.Noun(), run.Member, reason), hint)
	}
	return run, nil
}

func checkLeaderBacksUp(keys *dcs.Cluster) error {
	leader := keys.Member(keys.LeaderName())
	switch {
	case overview.SettingsOf(keys.Config).StandbyCluster:
		return refuse(WrongState, "a standby cluster takes no backups").hinted("run this on its source cluster")
	case leader == nil:
		return refuse(WrongState, "the cluster has no leader").hinted("tanistctl explain says why")
	}
	return checkBacksUp(*leader)
}

// checkBacksUp refuses a member whose agent has no scheduler.
func checkBacksUp(m dcs.Member) error {
	if release := m.Data.Tanist; release == "" || isBeforeRelease030(release) || release == "0.3.0" ||
		release == "0.4.0" || release == "0.5.0" {
		return refuse(WrongState, "the agent of %s does not take backups", m.Name).
			hinted("upgrade it to tanist 0.6.0 or newer")
	}
	return nil
}

// changeBackups writes /backups, which the leader may be writing too.
func (c *Cluster) changeBackups(ctx context.Context, change func(*dcs.Cluster, *dcs.Backups) error) error {
	_, err := poll(ctx, storePollInterval, noLimit, func() (bool, error) {
		keys, err := c.load(ctx)
		if err != nil {
			return false, err
		}
		b := schedule.RecordOf(&keys)
		if err := change(&keys, &b); err != nil || b == schedule.RecordOf(&keys) {
			return true, err
		}
		short, cancel := context.WithTimeout(ctx, storeTimeout)
		defer cancel()
		if err = c.keys.PutBackups(short, &keys, b); errors.Is(err, dcs.ErrConflict) {
			return false, nil
		}
		return true, err
	})
	return err
}

// withdrawBackup deletes a request, even if ctx has ended.
func (c *Cluster) withdrawBackup(ctx context.Context, id string, report reporter) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), storeTimeout)
	defer cancel()
	err := c.changeBackups(ctx, func(_ *dcs.Cluster, b *dcs.Backups) error {
		if b.Request.ID == id {
			b.Request = dcs.BackupRun{}
		}
		return nil
	})
	if err != nil {
		report.printf(Warning, "", "the backup may still be running, which tanistctl backup --status shows: %v", err)
	}
}

// backupWatch follows a requested backup in the DCS.
type backupWatch struct {
	id     string
	report reporter
	shown  string
	busyAt time.Time // when the leader was last seen to run a job
	answer dcs.BackupRun
}

func (w *backupWatch) look(keys dcs.Cluster, err error) (done bool, _ error) {
	b := schedule.RecordOf(&keys)
	isWaitingLong := time.Since(w.busyAt) > backupStartTimeout
	switch run := b.Running; {
	case err != nil && isWaitingLong:
		return false, err
	case err != nil: // the backup needs no DCS to go on
	case b.Answer.ID == w.id:
		w.answer = b.Answer
		return true, nil
	case b.Request.ID != w.id:
		return false, errors.New("the request for the backup is no longer in the DCS")
	case run.ID != "" && run.Leader == keys.LeaderName():
		text := strings.TrimSuffix(fmt.Sprintf("%s: %s, %s", run.Member, run.Kind.Noun(), run.Progress), ", ")
		if w.busyAt = time.Now(); run.ID != w.id {
			text = fmt.Sprintf("waiting for the %s that began at %s", run.Kind.Noun(), isotime.Seconds(run.Began))
		}
		if text != w.shown {
			w.shown = text
			w.report.printf(Step, run.Member, "%s", text)
		}
	case isWaitingLong:
		return false, withHint(fmt.Errorf("no leader has started the backup within %v", backupStartTimeout),
			"backups need a primary that accepts writes; a Go program that embeds tanist must use package agent")
	}
	return false, nil
}

// BackupStatus is the state of one kind of job. Runs that do not exist are zero.
type BackupStatus struct {
	Kind     dcs.BackupKind
	Schedule string    // a cron expression; empty if the job is not scheduled
	Next     time.Time // the next due time, in the schedule's zone
	RetryAt  time.Time // of the next attempt after Failure, if one is left
	Running  dcs.BackupRun
	Success  dcs.BackupRun // the last one
	Failure  dcs.BackupRun // the last one since Success
}

// Backups returns the last and the next full backup, incremental backup and test restore. It knows
// only the backups that the agents have taken since the last restore or major upgrade.
func (c *Cluster) Backups(ctx context.Context) ([]BackupStatus, error) {
	keys, err := c.load(ctx)
	if err != nil {
		return nil, err
	}
	b, settings := schedule.RecordOf(&keys), overview.InForce(keys)
	planned, _ := schedule.Parse(settings.Backups) // the agents report mistakes
	var all []BackupStatus
	for _, kind := range dcs.BackupKinds() {
		job := b.Job(kind)
		s := BackupStatus{
			Kind: kind, Schedule: settings.Backups.Expression(kind), Success: job.Success, Failure: job.Failure,
		}
		if times, ok := planned[kind]; ok && !settings.StandbyCluster {
			s.Next = times.Next(c.now())
		}
		if b.Running.Kind == kind {
			s.Running = b.Running
		} else if job.Failure.ID != "" {
			s.RetryAt = job.TryAt
		}
		if v := keys.CurrentVerified(); kind == dcs.BackupVerify && v != nil && v.At.After(s.Success.Ended) {
			if s.Success = schedule.VerifiedRun(v); v.At.After(s.Failure.Ended) {
				s.Failure = dcs.BackupRun{}
			}
		}
		all = append(all, s)
	}
	return all, nil
}

// reportSchedule shows the next three times of each job whose schedule a change has set.
func (c *Cluster) reportSchedule(old, next []byte, report reporter) {
	before, _ := schedule.Parse(overview.SettingsOf(&dcs.Config{Raw: old}).Backups)
	settings := overview.SettingsOf(&dcs.Config{Raw: next})
	after, _ := schedule.Parse(settings.Backups) // the change was checked
	for _, kind := range dcs.BackupKinds() {
		times, at := after[kind], c.now()
		if times.Text == "" || times.Text == before[kind].Text {
			continue
		}
		if settings.StandbyCluster {
			report.printf(Notice, "", "the backup schedule has no effect while this is a standby cluster")
			return
		}
		var shown []string
		for range 3 {
			at = times.Next(at)
			shown = append(shown, isotime.ForPeople(at))
		}
		report.printf(Notice, "", "the next %ss are due on %s", kind.Noun(), strings.Join(shown, ", "))
	}
}
