package instance

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/internal/pg/sqlresult"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/conf"
	"github.com/tanist-ha/tanist/postgres/instance/internal/datadir"
	"github.com/tanist-ha/tanist/postgres/instance/internal/proc"
	"github.com/tanist-ha/tanist/postgres/instance/internal/process"
	"github.com/tanist-ha/tanist/postgres/instance/internal/session"
)

// promote carries out TaskPromote as pg_ctl does: it writes a file, sends a signal, and polls
// pg_control until the server has left recovery. That needs no connection, so only PostgreSQL's own
// work takes time.
func (i *Instance) promote(ctx context.Context, t postgres.Task, phase func(postgres.Phase)) error {
	r := i.server.Running()
	if r == nil {
		return errors.New("the server is not running")
	}
	if s, _ := i.conf.Current(); s.PrePromote != "" {
		if err := i.programs.Script(ctx, s.PrePromote, nil, nil); err != nil {
			return fmt.Errorf("%w: %w", postgres.ErrRefused, err)
		}
	}
	if err := i.checkTablespaces(ctx); err != nil {
		return err
	}
	control, err := i.openStandbyControlFile()
	if err != nil {
		return err
	}
	defer control.Close()
	if err := i.prepareTimeline(ctx, r, t); err != nil {
		return err
	}
	if err = context.Cause(ctx); err == nil {
		// An agent that died during a start leaves the marker, which claims that the directory has
		// no writes of its own.
		err = i.data.RemoveMarker()
	}
	if err != nil {
		return errors.Join(err, i.data.DropSkipped())
	}
	ctx = context.WithoutCancel(ctx)
	i.slots.Interrupt()
	if err := i.data.ExcludeSuperseded(); err != nil {
		i.log.Warn("the last segment of an earlier timeline may hold up the archive", "error", err)
	}
	inherited := i.archiver.Inherit(t.LostLeader)
	defer inherited.Release()
	segment := i.lastSegment(ctx, t)
	defer i.endSkipping()
	if err := i.requestPromotion(r, func() { i.skipNeedlessCalls(r, t, segment) }); err != nil {
		return err
	}
	phase(postgres.Phase{Name: postgres.PhaseSignalled})
	if err := i.awaitProduction(ctx, r, t, segment, control, phase); err != nil {
		return errors.Join(err, i.data.DropSkipped())
	}
	i.archiver.KeepShortTimeline() // before standbys ask, and conclude that their WAL is gone
	phase(postgres.Phase{Name: postgres.PhaseReady})
	i.noteDroppedRecord(r)
	i.afterPromotion(ctx, r, t)
	inherited.Complete()
	return i.confirmTimeline(t.Timeline)
}

// openStandbyControlFile opens pg_control of a running standby.
func (i *Instance) openStandbyControlFile() (*os.File, error) {
	control, err := os.Open(i.data.ControlPath())
	if err != nil {
		return nil, err
	}
	state, err := datadir.PeekState(control)
	if err == nil && state != postgres.ControlArchiveRecovery {
		err = fmt.Errorf("the server is not a running standby: its control file says %q", state)
	}
	if err != nil {
		_ = control.Close()
		return nil, err
	}
	return control, nil
}

// prepareTimeline refuses to promote a server that targets a timeline other than its own, or
// would discard its newest one. It reserves the timeline numbers that t must skip.
func (i *Instance) prepareTimeline(ctx context.Context, r *process.Run, t postgres.Task) (err error) {
	if t.End != 0 && r.RestartReason == nil {
		if r.RestartReason, err = i.data.CheckReached(t.End); err != nil {
			return err
		}
		if r.RestartReason != nil {
			i.refusedAt = t.End
		}
	}
	if r.RestartReason != nil {
		return r.RestartReason
	}
	c, err := i.data.ReadControl(ctx)
	if err != nil {
		return err
	}
	if err := i.checkPastSwitch(ctx, r, c); err != nil || t.Timeline == 0 {
		return err
	}
	return i.data.ReserveTimeline(max(c.Timeline, c.MinRecoveryTimeline), t.Timeline)
}

// checkPastSwitch refuses a promotion that could end the recovery at an unfinished record, before
// WAL that the standby has acknowledged (safety 3.15). The rules restart such a standby, but an
// observation can miss it. The server is asked only if its files leave a doubt.
func (i *Instance) checkPastSwitch(ctx context.Context, r *process.Run, c *postgres.Control) error {
	at, err := i.data.HeldSwitch(c)
	if err != nil { // WAL in a format that we cannot read must not prevent a failover
		i.log.Warn("it is unknown whether the standby has begun to replay its newest timeline", "error", err)
	}
	if at == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, session.OptionalLoginTimeout)
	defer cancel()
	rows, err := i.observer.Borrow(r)(ctx, "SELECT pg_last_wal_replay_lsn()")
	if err == nil && (&sqlresult.Row{Cols: rows[0]}).LSN() > at {
		return nil
	}
	return errors.Join(fmt.Errorf("a promotion could discard the WAL after the timeline switch at %s, where the "+
		"replay may wait for an unfinished record (hint: restart the standby first)", at), err)
}

// confirmTimeline checks that the promotion used the requested timeline number, if there is one.
func (i *Instance) confirmTimeline(want postgres.Timeline) error {
	if want == 0 {
		return nil
	}
	return i.data.ConfirmTimeline(want)
}

// requestPromotion writes a note and the promote file, then signals the postmaster. Both files
// concern only this postmaster, so they need no fsync. The note comes first because the agent may
// die at any time. Once the promote file exists, any SIGUSR1 promotes the server, even one from its
// own processes, and a busy startup process may react minutes later.
//
// prepare runs after the note, unless this postmaster's promotion may have begun already.
func (i *Instance) requestPromotion(r *process.Run, prepare func()) error {
	earlier, unknown := i.data.PromotionRequested()
	if err := i.data.NotePromotion(r.ID); err != nil {
		return err
	}
	if unknown == nil && earlier != r.ID {
		prepare()
	} else {
		i.endSkipping() // the marks of a killed agent may be outdated
	}
	if err := os.WriteFile(filepath.Join(i.cfg.DataDir, "promote"), nil, i.data.FileMode()); err != nil {
		return errors.Join(fmt.Errorf("request the promotion: %w", err), i.data.Remove("promote"))
	}
	if err := r.Signal(unix.SIGUSR1); err != nil {
		return errors.Join(fmt.Errorf("signal the postmaster: %w", err), i.data.Remove("promote"))
	}
	return nil
}

// firstWakeDelay is how long after the request a sleeping startup process is woken again.
const firstWakeDelay = 5 * time.Millisecond

// wakeStartupProcess makes a sleeping startup process reload its configuration. A reload of all
// processes would slow the promotion down. If a signal fails, its process has ended, which the
// caller sees.
func wakeStartupProcess(r *process.Run, scope string) {
	pid := startupProcess(r, scope)
	if pid == 0 {
		_ = r.Signal(unix.SIGHUP)
		return
	}
	h, err := proc.Open(pid)
	if err != nil {
		return
	}
	defer h.Close()
	if p, err := proc.Read(pid); err == nil && p.Parent == r.ID.PID && p.State == 'S' {
		_ = h.Signal(unix.SIGHUP)
	}
}

// awaitProduction waits until pg_control says "in production": the server writes that after it has
// begun to take writes (PostgreSQL source, StartupXLOG).
//
// A startup process that loses its stream at the very moment of the request can take note of it and
// then sleep for the rest of wal_retrieve_retry_interval, 5 s by default: the wake-up was spent on
// the lost stream (seen with PostgreSQL 15). A reload wakes it again and changes nothing else.
func (i *Instance) awaitProduction(
	ctx context.Context, r *process.Run, t postgres.Task, segment string, control *os.File,
	phase func(postgres.Phase),
) error {
	// Load balancers wait for what follows.
	poll := proc.Backoff{Next: time.Millisecond, Limit: 4 * time.Millisecond, Yields: true}
	nextWake, pause := time.Now().Add(firstWakeDelay), firstWakeDelay
	watch := promotionWatch{i: i, r: r, task: t, phase: phase, began: time.Now()}
	watch.replay = replayWatch{i: i, r: r, waitSQL: promotionWaitsSQL, purpose: "the promotion"}
	for poll.Wait(ctx, r.Ended) {
		if state, err := datadir.PeekState(control); err == nil && state == postgres.ControlInProduction &&
			!i.isStillStarting() {
			return nil
		}
		watch.skipRestoreCommand()
		if t.HasAllWAL {
			i.endCallFor(r, segment)
		}
		if now := time.Now(); now.After(nextWake) {
			wakeStartupProcess(r, i.conf.ClusterName())
			pause = min(2*pause, time.Second)
			nextWake = now.Add(pause)
			if pause == time.Second && i.observer.NeedsRestart(ctx, r) {
				return errors.New("PostgreSQL cannot be promoted before a restart: " +
					"settings are smaller than those of its last primary")
			}
			if err := watch.check(ctx, now); err != nil {
				return err
			}
		}
	}
	return fmt.Errorf("the server exited (%s) while it was being promoted (hint: its log is %s)",
		r.ExitStatus(), i.cfg.LogFile)
}

// isStillStarting reports whether the postmaster has yet to admit its first client. If it has
// admitted none as a standby, it does so a moment after pg_control says "in production".
func (i *Instance) isStillStarting() bool {
	f, err := i.server.ReadPidFile()
	return err == nil && f != nil && f.Status == process.StatusStarting
}

// afterPromotion creates the slots that other members will need soon, and removes the standby
// settings from the files. They have no effect on a primary, so it does not wait for the reload. A
// failure here does not undo the promotion: EnsureSlots and Configure repeat the work.
func (i *Instance) afterPromotion(ctx context.Context, r *process.Run, t postgres.Task) {
	if t.RenewRoles {
		if err := i.renewRoles(ctx); err != nil {
			i.log.Warn("after the rollback, the agent's roles may still have their former passwords "+
				"(hint: if standbys cannot log in, set the passwords with ALTER ROLE)", "error", err)
		}
	}
	if len(t.Slots) > 0 {
		ctx, cancel := context.WithTimeout(ctx, slotCreationTimeout)
		defer cancel()
		if err := i.slots.Create(ctx, t.Slots); err != nil {
			session.LogFailure(ctx, i.log, "replication slots could not be created after the promotion", err)
		}
	}
	i.conf.SetStream(conf.Stream{})
	if err := errors.Join(i.conf.WriteRole(nil), r.Signal(unix.SIGHUP)); err != nil {
		i.log.Warn("the settings of a standby could not be removed from the configuration", "error", err)
	}
}
