package instance

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/conf"
	"github.com/tanist-ha/tanist/postgres/instance/internal/datadir"
	"github.com/tanist-ha/tanist/postgres/instance/internal/proc"
	"github.com/tanist-ha/tanist/postgres/instance/internal/process"
)

// promote carries out TaskPromote, as pg_ctl does: a file and a signal, and pg_control tells when
// the server has left recovery. No connection has to be had for that, so nothing but PostgreSQL's
// own work lies between.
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
	control, err := i.openStandby()
	if err != nil {
		return err
	}
	defer control.Close()
	if err := i.clearWay(ctx, r, t); err != nil {
		return err
	}
	if err = context.Cause(ctx); err == nil {
		err = i.data.RemoveMarker() // a start whose agent has died leaves it there, and it says: no row of its own
	}
	if err != nil {
		return errors.Join(err, i.data.DropSkipped())
	}
	ctx = context.WithoutCancel(ctx)
	i.slots.Interrupt()
	if err := i.data.ExcludeSuperseded(); err != nil {
		i.log.Warn("the last segment of an earlier timeline may hold up the archive", "error", err)
	}
	if err := i.askToPromote(r); err != nil {
		return err
	}
	phase(postgres.Phase{Name: postgres.PhaseSignalled})
	if err := i.awaitProduction(ctx, r, control, phase); err != nil {
		return errors.Join(err, i.data.DropSkipped())
	}
	phase(postgres.Phase{Name: postgres.PhaseReady})
	i.afterPromotion(ctx, r, t)
	return i.confirmTimeline(t.Timeline)
}

// openStandby opens pg_control of a running standby.
func (i *Instance) openStandby() (*os.File, error) {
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

// clearWay refuses to promote a server that goes for another timeline than its own, and keeps the
// numbers free that t wants skipped.
func (i *Instance) clearWay(ctx context.Context, r *process.Run, t postgres.Task) (err error) {
	if t.End != 0 && r.Astray == nil {
		if r.Astray, err = i.data.CheckReached(t.End); err != nil {
			return err
		}
	}
	if r.Astray != nil || t.Timeline == 0 {
		return r.Astray
	}
	c, err := i.data.ReadControl(ctx)
	if err != nil {
		return err
	}
	return i.data.ReserveTimeline(max(c.Timeline, c.MinRecoveryTimeline), t.Timeline)
}

// confirmTimeline checks that the promotion has taken the number that it was told to take, if any.
func (i *Instance) confirmTimeline(want postgres.Timeline) error {
	if want == 0 {
		return nil
	}
	s, _ := i.conf.Current()
	on, _ := postgres.ParseBool(s.Parameters["archive_mode"])
	return i.data.ConfirmTimeline(want, on || s.Parameters["archive_mode"] == "always")
}

// askToPromote leaves a note, and tells the postmaster. Both files concern the server that is about
// to be signalled, so they need not reach the disk. The note comes first: from the other file on
// any SIGUSR1, also one from the server's own processes, promotes it; a busy startup process obeys
// minutes later; and we may die at any time.
func (i *Instance) askToPromote(r *process.Run) error {
	if err := i.data.NotePromotion(r.ID); err != nil {
		return err
	}
	if err := os.WriteFile(filepath.Join(i.cfg.DataDir, "promote"), nil, i.data.FileMode()); err != nil {
		return errors.Join(fmt.Errorf("request the promotion: %w", err), i.data.Remove("promote"))
	}
	if err := r.Signal(unix.SIGUSR1); err != nil {
		return errors.Join(fmt.Errorf("signal the postmaster: %w", err), i.data.Remove("promote"))
	}
	return nil
}

// firstNudge is how long after the request a startup process that sleeps is woken again.
const firstNudge = 5 * time.Millisecond

// wake makes a sleeping startup process reload its configuration. A reload of all processes would
// slow the promotion down. If a signal fails, its process has ended, which the caller sees.
func wake(r *process.Run, scope string) {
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
func (i *Instance) awaitProduction(ctx context.Context, r *process.Run, control *os.File, phase func(postgres.Phase)) error {
	look := proc.Pace{Next: time.Millisecond, Limit: 4 * time.Millisecond} // load balancers wait for what follows
	nudge, pause := time.Now().Add(firstNudge), firstNudge
	archive := hungArchive{scope: i.conf.ClusterName(), log: i.log}
	for look.Wait(ctx, r.Ended) {
		if state, err := datadir.PeekState(control); err == nil && state == postgres.ControlInProduction {
			return nil
		}
		if now := time.Now(); now.After(nudge) {
			wake(r, i.conf.ClusterName())
			pause = min(2*pause, time.Second)
			nudge = now.Add(pause)
			archive.look(r, now, phase)
			if pause == time.Second && i.observer.NeedsRestart(ctx, r) {
				return errors.New("PostgreSQL cannot be promoted before a restart: settings are smaller than those of its last primary")
			}
			if pause == time.Second {
				i.unblockReplay(ctx)
			}
		}
	}
	return fmt.Errorf("the server exited (%s) while it was being promoted (hint: its log is %s)", r.ExitStatus(), i.cfg.LogFile)
}

// afterPromotion makes the slots that others need soon, and takes the settings of a standby out of
// the files; on a primary they do nothing, so nobody waits for the reload. What fails here does not
// undo the promotion: EnsureSlots and Configure make up for it.
func (i *Instance) afterPromotion(ctx context.Context, r *process.Run, t postgres.Task) {
	if len(t.Slots) > 0 {
		ctx, cancel := context.WithTimeout(ctx, slotPatience)
		defer cancel()
		if err := i.slots.Create(ctx, t.Slots); err != nil {
			i.log.Warn("replication slots could not be created after the promotion", "error", err)
		}
	}
	i.conf.SetFollows(conf.Stream{})
	if err := errors.Join(i.conf.WriteRole(nil), r.Signal(unix.SIGHUP)); err != nil {
		i.log.Warn("the settings of a standby could not be removed from the configuration", "error", err)
	}
}
