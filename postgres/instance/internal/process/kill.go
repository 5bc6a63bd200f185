package process

import (
	"context"
	"fmt"
	"time"

	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/postgres/instance/internal/proc"
)

// killTimeout bounds the steps of Kill: a process that does not stop or die within it hangs in the
// kernel.
const killTimeout = 2 * time.Second

// Kill ends the server now, without SQL, locks or waiting for a running task. It first suspends the
// postmaster, so that it neither forks nor reaps while its children are killed. Then it kills the
// postmaster and sweeps what is left. A start in progress ends too. A stopping server that only
// writes its shutdown checkpoint serves no clients, and may finish.
func (k *Supervisor) Kill(cause string) error {
	ctx, cancel := context.WithTimeout(context.Background(), killTimeout)
	defer cancel()
	k.kills.Add(1)
	r := k.current.Load()
	if r == nil || !r.Alive() {
		f, err := k.ReadPidFile()
		if err != nil || f == nil {
			return k.Sweep(ctx, nil)
		}
		h := k.ProvenPostmaster(f.pid)
		if h == nil {
			return k.Sweep(ctx, f)
		}
		defer h.Close()
		k.Log.Warn("killing the server", "pid", h.PID, "cause", cause)
		killTree(ctx, h)
		return k.awaitDeath(ctx, h, f)
	}
	if k.IsStopping(r) && k.isOnlyFinishing(ctx, r) {
		k.Log.Info("not killing the server: it is finishing its shutdown", "pid", r.ID.PID, "cause", cause)
		return nil
	}
	k.Log.Warn("killing the server", "pid", r.ID.PID, "cause", cause)
	killTree(ctx, r.handle)
	last := r.Remembered() // the disk comes after the kill: it may hang
	if last == nil {
		last, _ = k.ReadPidFile()
	}
	return k.awaitDeath(ctx, r.handle, last)
}

// Kills returns how often Kill was called. A start that was under way must not succeed after one.
func (k *Supervisor) Kills() uint64 { return k.kills.Load() }

// killTree sends SIGKILL to the postmaster and all its children.
func killTree(ctx context.Context, h *proc.Handle) {
	if h.Signal(unix.SIGSTOP) == nil {
		backoff := proc.Backoff{Next: 200 * time.Microsecond, Limit: 5 * time.Millisecond}
		for stopped := false; !stopped; {
			p, err := proc.Read(h.PID)
			stopped = err != nil || p.Start != h.Start || p.Zombie() || p.State == 'T' || p.State == 't'
			if !stopped && !backoff.Wait(ctx, nil) {
				break
			}
		}
		if h.Alive() {
			for _, pid := range proc.Children(h.PID) {
				_ = unix.Kill(pid, unix.SIGKILL) // a stopped parent reaps no child, so no pid is reused
			}
		}
	}
	_ = h.Signal(unix.SIGKILL)
}

// awaitDeath waits until the postmaster is gone and sweeps.
func (k *Supervisor) awaitDeath(ctx context.Context, h *proc.Handle, last *PidFile) error {
	backoff := proc.Backoff{Next: time.Millisecond, Limit: 20 * time.Millisecond}
	for h.Alive() {
		if !backoff.Wait(ctx, nil) {
			return fmt.Errorf("kill: the postmaster cannot be terminated: %s", proc.Describe([]int{h.PID}))
		}
	}
	return k.Sweep(ctx, last)
}
