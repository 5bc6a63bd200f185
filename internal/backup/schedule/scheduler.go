package schedule

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"slices"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/ha/synchronous"
	"github.com/tanist-ha/tanist/internal/backup"
)

// Node is what a Scheduler observes.
type Node interface {
	Status() *ha.Status
	Now() time.Time
	Wait(ctx context.Context, ok func(*ha.Status) bool) (*ha.Status, error)
	SetFindings(source string, all ...finding.Finding)
}

// Store is the cluster's DCS.
type Store interface {
	Load(ctx context.Context) (dcs.Cluster, error)
	PutBackups(ctx context.Context, prev *dcs.Cluster, b dcs.Backups) error
}

// Scheduler runs in every agent, and starts jobs while its node leads.
type Scheduler struct {
	Node  Node
	Store Store
	Tool  backup.Service
	// Verify has a member test a restore. It returns the warnings.
	Verify func(ctx context.Context, member string, progress func(string)) ([]string, error)
	Log    *slog.Logger

	settings  settings // from which schedule was read
	schedule  Schedule
	problems  []Problem
	checkedAt time.Time
	work      *work // the run that this agent has started, until its end is recorded
	isFailing bool  // the last request to the DCS has failed
}

// settings are those of a node that concern the schedule.
type settings struct {
	ha.BackupSettings
	isStandbyCluster bool
}

func settingsOf(st *ha.Status) settings {
	return settings{st.Settings.Backups, st.Settings.StandbyCluster}
}

const (
	// tick is how often a leader with a schedule looks at its last status and the clock.
	tick = time.Second
	// checkInterval is how often each member with a schedule looks for its backup tool.
	checkInterval = time.Minute
	storeTimeout  = 10 * time.Second
)

// Run returns when ctx has ended, and the tool too.
func (s *Scheduler) Run(ctx context.Context) {
	for ctx.Err() == nil {
		st := s.Node.Status()
		s.readSettings(st)
		if s.hasDuties(st) {
			s.logStoreError(ctx, s.step(ctx, st))
		}
		if errors.Is(s.wait(ctx), ha.ErrStopped) {
			break
		}
	}
	if s.work != nil {
		s.work.cancel(errShuttingDown)
		<-s.work.done
	}
}

// hasDuties reports whether this member may have to write /backups.
func (s *Scheduler) hasDuties(st *ha.Status) bool {
	b := st.Cluster.Backups
	isOpen := b != nil && (b.Request.ID != "" || b.Running.ID != "" ||
		slices.ContainsFunc(dcs.BackupKinds(), func(k dcs.BackupKind) bool { return b.Job(k).Schedule != "" }))
	return s.work != nil || st.Leads(s.Node.Now()) && (len(s.schedule) > 0 || isOpen)
}

// wait returns when there may be something to do. Without a schedule it needs no timer.
func (s *Scheduler) wait(ctx context.Context) error {
	hadDuties := s.hasDuties(s.Node.Status())
	if hadDuties || len(s.schedule) > 0 {
		limit := checkInterval
		if hadDuties {
			limit = tick
		}
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, limit)
		defer cancel()
	}
	_, err := s.Node.Wait(ctx, func(st *ha.Status) bool {
		return settingsOf(st) != s.settings || !hadDuties && s.hasDuties(st)
	})
	return err
}

// readSettings reports what would keep this member from following the schedule as the leader.
func (s *Scheduler) readSettings(st *ha.Status) {
	if now := settingsOf(st); now != s.settings {
		s.settings, s.checkedAt = now, time.Time{}
		if s.schedule, s.problems = Parse(now.BackupSettings); now.isStandbyCluster {
			s.schedule = nil
		}
	}
	if time.Since(s.checkedAt) < checkInterval {
		return
	}
	s.checkedAt = time.Now()
	var all []finding.Finding
	for _, problem := range s.problems {
		all = append(all, finding.New(finding.ConfigIgnored, "", problem.Error()))
	}
	if s.schedule.TakesBackups() {
		if err := s.Tool.Check(st.Settings.Postgres.Backup, s.settings.Command); err != nil {
			all = append(all, finding.New(finding.ConfigIgnored, "", "backups cannot be taken: "+shorten(err.Error())))
		}
	}
	s.Node.SetFindings("backups", all...)
}

// step writes /backups if that has to change, and starts the job that it has claimed there. It asks
// the DCS only if the node's last read suggests a change.
func (s *Scheduler) step(ctx context.Context, st *ha.Status) error {
	own := s.work.snapshot()
	if last := &st.Cluster; !own.hasEnded && !own.isWithdrawn(last) && s.next(st, last, own) == RecordOf(last) {
		return nil
	}
	short, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	keys, err := s.Store.Load(short)
	if err != nil {
		return err
	}
	if own.isWithdrawn(&keys) {
		s.work.cancel(errWithdrawn)
	}
	st = s.Node.Status()
	before, after := RecordOf(&keys), s.next(st, &keys, own)
	if after != before {
		if err := s.Store.PutBackups(short, &keys, after); err != nil {
			return err
		}
	}
	if own.hasEnded {
		s.work = nil
	}
	if lost := before.Running; lost.ID != own.run.ID && lost.ID != after.Running.ID && lost.ID != "" {
		s.Log.Warn("the "+lost.Kind.Noun()+" was interrupted", "event", "backup", "leader", lost.Leader)
	}
	if after.Running.ID != "" && after.Running.ID != before.Running.ID {
		s.work = s.start(ctx, st, &keys, after)
	}
	return nil
}

// next returns what /backups should be now.
func (s *Scheduler) next(st *ha.Status, keys *dcs.Cluster, own snapshot) dcs.Backups {
	b, now := RecordOf(keys), time.Now().UTC().Truncate(time.Second)
	own.record(&b)
	if !st.Leads(s.Node.Now()) || keys.LeaderName() != st.Name || keys.Initialize == nil ||
		keys.Initialize.SystemID == "" {
		return b
	}
	applySchedule(&b, s.schedule, now)
	if own.run.ID != "" && !own.hasEnded {
		return b // due times wait, so a success covers all that were noted
	}
	if lost := b.Running; lost.ID != "" {
		lost.Ended, lost.Interrupted = now, true
		lost.Error = "the leader " + lost.Leader + " has stepped down, or its agent has stopped"
		finish(&b, lost)
	}
	noteData(&b, keys, s.schedule, now)
	noteDueTimes(&b, s.schedule, now)
	noteVerified(&b, keys.CurrentVerified())
	if kind := choose(&b, now); kind != "" && st.Accepting && obstacle(st, keys, s.Node.Now()) == nil {
		b.Running = dcs.BackupRun{
			ID: cmp.Or(b.Request.ID, newID()), Kind: kind, Member: st.Name, Leader: st.Name, Began: now,
		}
		if kind == dcs.BackupVerify {
			b.Running.Member = Verifier(keys, st.Settings.PausedMembers, b.Verify.Failures)
		}
	}
	return b
}

func (s *Scheduler) logStoreError(ctx context.Context, err error) {
	isFailing := err != nil && !errors.Is(err, dcs.ErrConflict) && ctx.Err() == nil
	if isFailing && !s.isFailing {
		s.Log.Warn("backups wait for the DCS", "event", "backup", "error", err)
	}
	s.isFailing = isFailing
}

// Verifier chooses the member for a test restore: a standby that is not synchronous, or another
// standby, or the leader. Each attempt takes the next standby.
func Verifier(keys *dcs.Cluster, paused []string, failures int) string {
	var others, listed []string
	for _, m := range keys.Members {
		switch {
		case m.Name == keys.LeaderName(), m.Data.State != dcs.StateRunning, m.Data.Tanist == "",
			slices.Contains(paused, m.Name):
		case synchronous.KeyOf(keys.Sync).Lists(m.Name):
			listed = append(listed, m.Name)
		default:
			others = append(others, m.Name)
		}
	}
	if all := slices.Concat(others, listed); len(all) > 0 {
		return all[failures%len(all)]
	}
	return keys.LeaderName()
}
