package process

import (
	"context"
	"fmt"
	"math"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/internal/pg/shutdownscan"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/datadir"
	"github.com/tanist-ha/tanist/postgres/instance/internal/proc"
)

// immediateStopTimeout is how long a server in immediate shutdown may take: the postmaster itself
// kills children that have not ended after 5 s (PostgreSQL source, SIGKILL_CHILDREN_AFTER_SECS).
const immediateStopTimeout = 8 * time.Second

// stopSchedule says when a stop escalates to stronger signals.
type stopSchedule struct {
	first      unix.Signal
	quit, kill time.Time       // zero: never
	request    context.Context // if cancelled, stop waiting after the shutdown checkpoint
}

// Unlimited is more time than anything takes.
const Unlimited = time.Duration(math.MaxInt64)

func newStopSchedule(mode postgres.StopMode, now time.Time, left time.Duration) stopSchedule {
	left = max(left, 0)
	if mode == postgres.StopImmediate {
		return stopSchedule{first: unix.SIGQUIT, kill: now.Add(min(left, immediateStopTimeout))}
	}
	if left == Unlimited {
		return stopSchedule{first: unix.SIGINT}
	}
	return stopSchedule{first: unix.SIGINT, quit: now.Add(left * 2 / 3), kill: now.Add(left)}
}

// StopRequest says how a server is to be stopped.
type StopRequest struct {
	Task    postgres.Task
	Left    time.Duration  // how long it may take
	Clients map[int]Client // replication clients, by the pid of their WAL sender; nil: not queried
}

// Stop signals r to shut down, and waits for its exit. Cancelling ctx has no effect before the
// shutdown checkpoint.
func (k *Supervisor) Stop(ctx context.Context, r *Run, o StopRequest, phase func(postgres.Phase)) error {
	f, _ := k.ReadPidFile()
	r.Remember(f)
	senders := &senderDrain{k: k, r: r, task: o.Task, clients: o.Clients}
	l := newStopSchedule(o.Task.Stop, time.Now(), o.Left)
	l.request = ctx
	if err := r.Signal(l.first); err != nil {
		return fmt.Errorf("signal the postmaster: %w", err)
	}
	phase(postgres.Phase{Name: postgres.PhaseSignalled})
	return k.awaitStop(context.WithoutCancel(ctx), r, l, senders, phase)
}

// IsStopping reports whether Stop has signalled r.
func (k *Supervisor) IsStopping(r *Run) bool { return int(k.stopping.Load()) == r.ID.PID }

// awaitStop waits for the server's exit, sends the scheduled signals, and reports when pg_control
// says "shut down". WAL senders and the archiver may still be working then.
func (k *Supervisor) awaitStop(
	ctx context.Context, r *Run, l stopSchedule, senders *senderDrain, phase func(postgres.Phase),
) error {
	control, err := os.Open(k.Data.ControlPath())
	if err == nil {
		defer control.Close()
	} else {
		control = nil
	}
	k.stopping.Store(int64(r.ID.PID))
	reported := false
	rest := postCheckpointWait{k: k, r: r, request: l.request}
	stall := newStallWatch(r, senders.task)
	// Poll quickly: the cluster has no leader until the end of the WAL is seen.
	backoff := proc.Backoff{Next: time.Millisecond, Limit: time.Millisecond}
	for began := time.Now(); backoff.Wait(ctx, r.Ended); {
		if reported || time.Since(began) > time.Second {
			backoff.Limit = 4 * time.Millisecond
		}
		if !reported && control != nil {
			reported = k.reportShutDown(ctx, control, phase)
		}
		if reported {
			senders.checkpointed()
		}
		now := time.Now()
		senders.poll(now, !l.kill.IsZero() && now.After(l.kill), phase)
		if reported {
			rest.poll(now, phase)
		}
		if stall != nil && !reported && stall.poll(now, senders.ended, phase) {
			k.Log.Warn("fast shutdown has stalled; switching to immediate shutdown",
				"pid", r.ID.PID, "cause", stall.describe(), "event", "stop-stalled")
			stall, l.kill = nil, now.Add(immediateStopTimeout)
			_ = r.Signal(unix.SIGQUIT) // it fails only if the server has ended
		}
		if err := k.escalate(ctx, r, &l, now); err != nil {
			return err
		}
	}
	if !reported && control != nil {
		k.reportShutDown(ctx, control, phase)
	}
	return nil
}

// escalate sends the scheduled signals that are due.
func (k *Supervisor) escalate(ctx context.Context, r *Run, l *stopSchedule, now time.Time) error {
	if !l.quit.IsZero() && now.After(l.quit) {
		// A server that only finishes its checkpoint or drains its WAL senders serves no client, so
		// let it finish.
		if k.isOnlyFinishing(ctx, r) {
			l.quit = now.Add(100 * time.Millisecond)
		} else {
			l.quit = time.Time{}
			k.Log.Warn("fast shutdown took too long; switching to immediate shutdown", "pid", r.ID.PID)
			_ = r.Signal(unix.SIGQUIT)
		}
	}
	if !l.kill.IsZero() && now.After(l.kill) && !k.isOnlyFinishing(ctx, r) {
		l.kill = time.Time{}
		return k.Kill("the stop took too long")
	}
	return nil
}

// reportShutDown reports PhaseShutDown once pg_control says so.
func (k *Supervisor) reportShutDown(ctx context.Context, control *os.File, phase func(postgres.Phase)) bool {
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
		p.LSN, p.Padding = c.CheckpointEnd, c.Padding
	}
	phase(p)
	return true
}

// isOnlyFinishing reports whether the server only finishes its shutdown, or has finished it.
func (k *Supervisor) isOnlyFinishing(ctx context.Context, r *Run) bool {
	before := scanChildren(r.ID.PID)
	again := proc.Backoff{Next: shutdownscan.ScanInterval, Limit: shutdownscan.ScanInterval}
	if !again.Wait(ctx, r.Ended) {
		return !r.Alive() // one scan proves nothing
	}
	return shutdownscan.IsOnlyFinishing(before, scanChildren(r.ID.PID))
}

func scanChildren(postmaster int) *shutdownscan.Scan {
	l := &shutdownscan.Scan{}
	l.Reset(proc.CommandLine(postmaster))
	for _, pid := range proc.Children(postmaster) {
		p, err := proc.Read(pid)
		if err != nil && unix.Kill(pid, 0) == nil { // it lives, and may serve a client
			return &shutdownscan.Scan{} // proves nothing
		}
		if err == nil && !p.Zombie() && !p.Exiting && l.AddChild(int32(pid), proc.CommandLine(pid)) {
			l.AddServing(shutdownscan.Child{PID: int32(pid), Start: p.Start})
		}
	}
	return l
}
