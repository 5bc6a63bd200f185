package schedule

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/internal/backup"
	"github.com/tanist-ha/tanist/internal/log/redact"
)

// Reasons for which a run is cancelled.
var (
	errWithdrawn    = errors.New("it was cancelled")
	errShuttingDown = errors.New("the leader's agent is shutting down")
	errNotLeading   = errors.New("the leader has stepped down")
	errSwitching    = errors.New("the cluster is being restored or upgraded")
)

// obstacle returns why no job may run now, or nil.
func obstacle(st *ha.Status, keys *dcs.Cluster, now time.Time) error {
	switch {
	case st.ShuttingDown:
		return errShuttingDown
	case !st.Leads(now):
		return errNotLeading
	case keys.PendingRestore() != nil || keys.PendingUpgrade() != nil:
		return errSwitching
	}
	return nil
}

// work is a run in this agent.
type work struct {
	cancel context.CancelCauseFunc
	done   chan struct{}

	mu      sync.Mutex
	state   snapshot
	shownAt time.Time // when state last took the progress
	latest  string    // the progress since then
}

// snapshot is the state of a work. The zero value stands for none.
type snapshot struct {
	run      dcs.BackupRun
	kept     string // the new value of Backups.Kept
	coverage *backup.Coverage
	hasEnded bool
}

// Each write of the progress makes all members read the DCS.
const (
	requestedProgressInterval = 3 * time.Second
	progressInterval          = time.Minute
)

func (w *work) snapshot() snapshot {
	if w == nil {
		return snapshot{}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	interval := progressInterval
	if isRequested(w.state.run) {
		interval = requestedProgressInterval
	}
	if time.Since(w.shownAt) >= interval {
		w.state.run.Progress, w.shownAt = shorten(w.latest), time.Now()
	}
	return w.state
}

func (w *work) progress(text string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.latest = text
}

// record puts the progress or the result into b, if the claim is still there.
func (own snapshot) record(b *dcs.Backups) {
	switch {
	case own.run.ID == "" || own.run.ID != b.Running.ID:
	case own.hasEnded:
		if b.Kept = own.kept; own.coverage != nil {
			b.RestorableFrom, b.Lacking = own.coverage.From, shorten(own.coverage.Lacking)
		} else if own.run.Kind != dcs.BackupVerify && own.run.Error == "" { // older ones may have expired
			b.RestorableFrom, b.Lacking = time.Time{}, ""
		}
		finish(b, own.run)
	default:
		b.Running = own.run
	}
}

// isWithdrawn reports whether the operator who has asked for the run has cancelled it.
func (own snapshot) isWithdrawn(keys *dcs.Cluster) bool {
	return isRequested(own.run) && !own.hasEnded && RecordOf(keys).Request.ID != own.run.ID
}

const defaultTimeout = 24 * time.Hour

// start begins b.Running in the background.
func (s *Scheduler) start(ctx context.Context, st *ha.Status, keys *dcs.Cluster, b dcs.Backups) *work {
	ctx, cancel := context.WithCancelCause(ctx)
	w := &work{cancel: cancel, done: make(chan struct{}), state: snapshot{run: b.Running}, shownAt: time.Now()}
	order := backup.Order{
		Tool: st.Settings.Postgres.Backup, Command: s.settings.Command, Progress: w.progress,
		Incremental: b.Running.Kind == dcs.BackupIncremental, Urgent: isRequested(b.Running),
		AfterUpgrade: keys.CurrentUpgrade() != nil && b.Full.Success.ID == "" && b.Incremental.Success.ID == "",
		KeepOld:      keys.UnfinishedSwitch() != "", Kept: strings.Fields(b.Kept), WillKeep: s.storeKept,
		SystemID: keys.Initialize.SystemID,
	}
	if job := b.Job(b.Running.Kind); job.Failures > 0 && !isRequested(b.Running) {
		order.FirstAttempt = cmp.Or(job.FirstTry, job.Failure.Began) // release 0.6.0 has no FirstTry
	}
	timeout := cmp.Or(s.settings.Timeout, defaultTimeout)
	s.Log.Info("starting the "+b.Running.Kind.Noun(), "event", "backup", "member", b.Running.Member)
	go func() { // not in the scheduler's loop, which may wait for the DCS
		_, _ = s.Node.Wait(ctx, func(st *ha.Status) bool { // an error means that the work ends anyway
			err := obstacle(st, &st.Cluster, s.Node.Now())
			if err != nil {
				cancel(err)
			}
			return err != nil
		})
	}()
	go func() {
		defer close(w.done)
		defer cancel(nil)
		end := s.perform(ctx, timeout, b.Running, order)
		w.mu.Lock()
		defer w.mu.Unlock()
		w.state = end
	}()
	return w
}

// storeKept implements Order.WillKeep.
func (s *Scheduler) storeKept(ctx context.Context, kept []string) error {
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	for {
		keys, err := s.Store.Load(ctx)
		if err == nil {
			b := RecordOf(&keys)
			b.Kept = strings.Join(kept, " ")
			err = s.Store.PutBackups(ctx, &keys, b)
		}
		if !errors.Is(err, dcs.ErrConflict) {
			return err
		}
	}
}

// perform runs the tool, and logs the result.
func (s *Scheduler) perform(ctx context.Context, timeout time.Duration, run dcs.BackupRun, o backup.Order) snapshot {
	limited, cancel := context.WithTimeoutCause(ctx, timeout,
		fmt.Errorf("it has not ended within %v (hint: raise tanist.backups.timeout)", timeout))
	defer cancel()
	result, err := backup.Result{Kept: o.Kept}, error(nil)
	if run.Kind == dcs.BackupVerify {
		result.Warnings, err = s.Verify(limited, run.Member, o.Progress)
	} else {
		result, err = s.Tool.Take(limited, o)
	}
	run.Ended, run.Label = time.Now().UTC().Truncate(time.Second), result.Label
	run.Warnings = shorten(strings.Join(result.Warnings, "\n"))
	switch {
	case err == nil:
		s.Log.Info("the "+run.Kind.Noun()+" has succeeded", "event", "backup", "label", run.Label,
			"took", run.Ended.Sub(run.Began))
	case result.IsComplete:
		run.Error, run.Complete = shorten(err.Error()), true
		s.Log.Warn("the "+run.Kind.Noun()+" has succeeded, but the tool has then failed", "event", "backup",
			"label", run.Label, "error", run.Error)
	default:
		cause, st := context.Cause(ctx), s.Node.Status()
		run.Error = shorten(cmp.Or(context.Cause(limited), err).Error())
		run.Interrupted = cause != nil && !errors.Is(cause, errWithdrawn) ||
			errors.Is(err, backup.ErrRestoreBegun) || st.Draining || !st.Writable(s.Node.Now())
		s.Log.Warn("the "+run.Kind.Noun()+" has failed", "event", "backup", "error", run.Error)
	}
	return snapshot{run: run, kept: strings.Join(result.Kept, " "), coverage: result.Coverage, hasEnded: true}
}

// maxText bounds each text in /backups. The agent's log has all of the tool's output.
const maxText = 800

func shorten(text string) string {
	if text = redact.Text(text); len(text) > maxText {
		text = text[:maxText] + "..."
	}
	return strings.ToValidUTF8(text, "") // JSON would change it
}
