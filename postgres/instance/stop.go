package instance

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
	"github.com/tanist-ha/tanist/postgres/instance/internal/process"
)

// stop carries out TaskStop. It escalates within the time that Task.By or the deadline of ctx
// allows: SIGQUIT after two thirds of it, SIGKILL at the end. Without a deadline, a clean shutdown
// takes as long as it needs.
func (i *Instance) stop(ctx context.Context, t postgres.Task, phase func(postgres.Phase)) (postgres.Outcome, error) {
	r := i.server.Running()
	if r == nil {
		out, err := i.afterStop(ctx, nil)
		if out.Crash != nil && t.Leftovers && len(t.Heirs) > 0 {
			if obstacle := i.prepareCrashHandOver(ctx, out.Crash.End); obstacle != nil {
				i.log.Info("the crashed server is not handed over, and recovers in place", "cause", obstacle)
				out.Crash = nil
			}
		}
		return out, err
	}
	if t.Leftovers {
		return postgres.Outcome{}, fmt.Errorf("a server was started meanwhile, as process %d: it is left running",
			r.ID.PID)
	}
	if t.Stop != postgres.StopImmediate {
		if err := i.beforeStop(ctx, t, phase); err != nil {
			return postgres.Outcome{}, err
		}
	}
	clients := i.queryReplicationClients(ctx, t)
	order := process.StopRequest{Task: t, Clients: clients, Left: i.timeLeft(ctx, t)}
	if err := i.server.Stop(ctx, r, order, phase); err != nil {
		return postgres.Outcome{}, err
	}
	if err := i.data.NotePrimaryLost(t.PrimaryLost); err != nil {
		i.log.Warn("the next agent will not know whether the primary was alive at this stop", "error", err)
	}
	return i.afterStop(ctx, r.Remembered())
}

// prepareCrashHandOver fails if a crashed primary could not archive its WAL or rejoin after a
// hand-over. It runs programs, so a short recovery does not wait for it.
func (i *Instance) prepareCrashHandOver(ctx context.Context, end postgres.Position) error {
	switch value, err := i.conf.QueryPrimarySetting(ctx, "full_page_writes"); {
	case err != nil:
		return err
	case value != "on":
		return errors.New("pg_rewind needs full_page_writes")
	}
	return i.archiver.TakeOverCrashed(ctx, end)
}

// beforeStop runs the steps that can still be cancelled: a checkpoint while clients work (to
// shorten the shutdown checkpoint), the filling of the last WAL segment, the user's script, and the
// drain. That comes last, because clients are held from then on.
func (i *Instance) beforeStop(ctx context.Context, t postgres.Task, phase func(postgres.Phase)) error {
	if t.Checkpoint { //nolint:staticcheck // callers of earlier releases set it
		if err := i.checkpoint(ctx); err != nil && ctx.Err() == nil {
			i.log.Warn("the checkpoint before the stop failed", "error", err)
		}
	}
	if err := i.fillSegment(ctx, t); err != nil && ctx.Err() == nil {
		i.log.Info("the last WAL segment was not filled before the stop: the hand-over may take longer", "error", err)
	}
	if s, _ := i.conf.Current(); s.BeforeStop != "" && ctx.Err() == nil {
		if err := i.programs.Script(ctx, s.BeforeStop, nil, nil); err != nil && ctx.Err() == nil {
			i.log.Warn("before_stop failed; stopping the server anyway", "error", err)
		}
	}
	if t.Drain && ctx.Err() == nil {
		phase(postgres.Phase{Name: postgres.PhaseDrain})
	}
	return context.Cause(ctx)
}

// timeLeft is how long a stop may take.
func (i *Instance) timeLeft(ctx context.Context, t postgres.Task) time.Duration {
	left := process.Unlimited
	if deadline, ok := ctx.Deadline(); ok {
		left = time.Until(deadline)
	}
	if !t.By.IsZero() {
		left = min(left, time.Until(t.By))
	}
	return left
}

// monotonicDeadline converts t.By to this process's clock, which steps of the wall clock do not
// affect. The clock of By has another origin, so a direct comparison would give a stop no time at
// all, or far too much.
func (i *Instance) monotonicDeadline(t postgres.Task) time.Time {
	switch now := time.Now(); {
	case t.By.IsZero():
		return t.By
	case i.cfg.Now != nil:
		return now.Add(t.By.Sub(i.cfg.Now()))
	case !t.Asked.IsZero():
		return now.Add(t.By.Sub(t.Asked))
	}
	return t.By
}

// afterStop removes leftover processes and reports how the server ended.
func (i *Instance) afterStop(ctx context.Context, last *process.PidFile) (postgres.Outcome, error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 30*time.Second)
	defer cancel()
	if err := i.server.Sweep(ctx, last); err != nil {
		return postgres.Outcome{}, err
	}
	// The watch ends here, as an operator may move the folders from now on.
	if err := i.checkTablespaces(ctx); err != nil {
		i.log.Debug("the stopped server has lost a tablespace", "error", err)
	}
	if !disk.MayExist(i.data.ControlPath()) {
		return postgres.Outcome{}, nil
	}
	c, err := i.data.ReadControl(ctx)
	if err != nil {
		return postgres.Outcome{}, err
	}
	out := postgres.Outcome{Clean: c.State == postgres.ControlShutDown || c.State == postgres.ControlShutDownInRecovery}
	if c.State == postgres.ControlShutDown {
		out.End, out.Padding = c.CheckpointEnd, c.Padding
	}
	if out.Crash, err = i.data.ReadCrash(ctx, c); err != nil {
		i.log.Info("the WAL of the crashed server could not be measured", "error", err)
	}
	return out, nil
}
