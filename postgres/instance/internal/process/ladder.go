package process

import (
	"context"
	"fmt"
	"math"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/internal/server/finishing"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/datadir"
	"github.com/tanist-ha/tanist/postgres/instance/internal/proc"
)

// immediatePatience is how long a server in immediate shutdown may take: the postmaster itself
// kills children that have not ended after 5 s (PostgreSQL source, SIGKILL_CHILDREN_AFTER_SECS).
const immediatePatience = 8 * time.Second

// stopSchedule says when a stop escalates to stronger signals.
type ladder struct {
	first      unix.Signal
	quit, kill time.Time       // zero: never
	called     context.Context // if cancelled, stop waiting after the shutdown checkpoint
}

// Unlimited is more time than anything takes.
const Unlimited = time.Duration(math.MaxInt64)

func newLadder(mode postgres.StopMode, now time.Time, left time.Duration) ladder {
	left = max(left, 0)
	if mode == postgres.StopImmediate {
		return ladder{first: unix.SIGQUIT, kill: now.Add(min(left, immediatePatience))}
	}
	if left == Unlimited {
		return ladder{first: unix.SIGINT}
	}
	return ladder{first: unix.SIGINT, quit: now.Add(left * 2 / 3), kill: now.Add(left)}
}

// StopRequest says how a server is to be stopped.
type Order struct {
	Task    postgres.Task
	Left    time.Duration  // how long it may take
	Clients map[int]Client // replication clients, by the pid of their WAL sender; nil: not queried
}

// Stop signals r to shut down, and waits for its exit. Cancelling ctx has no effect before the shutdown checkpoint.
func (k *Keeper) Stop(ctx context.Context, r *Run, o Order, phase func(postgres.Phase)) error {
	f, _ := k.ReadPidFile()
	r.Remember(f)
	bye := &farewell{k: k, r: r, task: o.Task, clients: o.Clients}
	l := newLadder(o.Task.Stop, time.Now(), o.Left)
	l.called = ctx
	if err := r.Signal(l.first); err != nil {
		return fmt.Errorf("signal the postmaster: %w", err)
	}
	phase(postgres.Phase{Name: postgres.PhaseSignalled})
	return k.descend(context.WithoutCancel(ctx), r, l, bye, phase)
}

// IsStopping reports whether Stop has signalled r.
func (k *Keeper) Stops(r *Run) bool { return int(k.stopping.Load()) == r.ID.PID }

// awaitStop waits for the server's exit, sends the scheduled signals, and reports when pg_control says "shut down". WAL senders and the archiver may still be working then.
func (k *Keeper) descend(ctx context.Context, r *Run, l ladder, bye *farewell, phase func(postgres.Phase)) error {
	control, err := os.Open(k.Data.ControlPath())
	if err == nil {
		defer control.Close()
	} else {
		control = nil
	}
	k.stopping.Store(int64(r.ID.PID))
	told := false
	rest := remainder{k: k, r: r, called: l.called}
// Poll quickly: the cluster has no leader until the end of the WAL is seen.
	look := proc.Pace{Next: time.Millisecond, Limit: 4 * time.Millisecond}
	for look.Wait(ctx, r.Ended) {
		if !told && control != nil {
			told = k.tellShutDown(ctx, control, phase)
		}
		if told {
			bye.checkpointed()
		}
		now := time.Now()
		bye.look(now, !l.kill.IsZero() && now.After(l.kill), phase)
		if told {
			rest.look(now, phase)
		}
		if !l.quit.IsZero() && now.After(l.quit) {
// A server that only finishes its checkpoint or drains its WAL senders serves no client, so let it finish.
			if k.harmless(ctx, r) {
				l.quit = now.Add(100 * time.Millisecond)
			} else {
				l.quit = time.Time{}
				k.Log.Warn("fast shutdown took too long; switching to immediate shutdown", "pid", r.ID.PID)
				_ = r.Signal(unix.SIGQUIT)
			}
		}
		if !l.kill.IsZero() && now.After(l.kill) && !k.harmless(ctx, r) {
			if err := k.Kill("the stop took too long"); err != nil {
				return err
			}
			l.kill = time.Time{}
		}
	}
	if !told && control != nil {
		k.tellShutDown(ctx, control, phase)
	}
	return nil
}

// reportShutDown reports PhaseShutDown once pg_control says so.
func (k *Keeper) tellShutDown(ctx context.Context, control *os.File, phase func(postgres.Phase)) bool {
	state, err := datadir.PeekState(control)
	if err != nil || state != postgres.ControlShutDown && state != postgres.ControlShutDownInRecovery {
		return false
	}
	c, err := k.Data.ReadControl(ctx)
	if err != nil || c.State != state {
		return false // being written this moment
	}
	p := postgres.Phase{Name: postgres.PhaseShutDown}
	if state == postgres.ControlShutDown {
		p.LSN = c.CheckpointEnd
	}
	phase(p)
	return true
}

// harmless reports whether the server only finishes its shutdown, or has finished it.
func (k *Keeper) harmless(ctx context.Context, r *Run) bool {
	before := lookAtChildren(r.ID.PID)
	again := proc.Pace{Next: finishing.LookApart, Limit: finishing.LookApart}
	if !again.Wait(ctx, r.Ended) {
		return !r.Alive() // one scan proves nothing
	}
	return finishing.Only(before, lookAtChildren(r.ID.PID))
}

func lookAtChildren(postmaster int) *finishing.Look {
	l := &finishing.Look{}
	l.Begin(proc.CommandLine(postmaster))
	for _, pid := range proc.Children(postmaster) {
p, err := proc.Read(pid)
if err == nil && !p.Zombie() && !p.Exiting && l.See(int32(pid), proc.CommandLine(pid)) {
			l.Serves(finishing.Child{PID: int32(pid), Start: p.Start})
		}
	}
	return l
}
