//go:build linux

package fault

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"syscall"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/harness"
	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/procs"
)

// Faults of a node that is a [testcluster.Machine]. Their ends repair only the cause: the machine's
// service manager restarts what has exited.
var (
	PowerCut      = Fault{cutPower, Boot}
	ShutDown      = Fault{func(ctx context.Context, n *node) error { return n.Machine.ShutDown(ctx) }, Boot}
	AllTerminated = Fault{func(ctx context.Context, n *node) error { return n.Machine.TerminateAll(ctx) }, Boot}
	// AllKilled is SIGKILL for all processes, as when their cgroup runs out of memory.
	AllKilled = Fault{Begin: func(_ context.Context, n *node) error { n.SignalAll(syscall.SIGKILL); return nil }}
	// BackendKilled is SIGKILL for one process of the server, which then runs crash recovery.
	BackendKilled = Fault{Begin: killBackend}

	VolumeFull  = Fault{onDisk((*testcluster.Disk).Fill), onDisk((*testcluster.Disk).Free)}
	VolumeHangs = Fault{onDisk((*testcluster.Disk).Freeze), onDisk((*testcluster.Disk).Thaw)}
	// VolumeDetached fails all I/O. It ends with a reset of the machine.
	VolumeDetached = Fault{onDisk((*testcluster.Disk).Detach), Sequence(cutPower, Boot)}
	// VolumeReadOnly is a file system after an error. It ends with a reset too.
	VolumeReadOnly = Fault{onDisk((*testcluster.Disk).Fail), Sequence(cutPower, Boot)}
	// VolumeLate is a reboot after which the data volume is not mounted.
	VolumeLate = Fault{
		Sequence(ShutDown.Begin, func(_ context.Context, n *node) error { return n.Machine.BootWithoutDisk() }),
		func(_ context.Context, n *node) error { return n.Machine.MountDisk() },
	}
)

// Boot switches a machine on.
func Boot(_ context.Context, n *node) error { return n.Machine.Boot() }

// RestartAgent restarts the agent's service on a machine.
func RestartAgent(ctx context.Context, n *node) error { return n.Machine.RestartAgent(ctx) }

// VolumeSlow makes each write to a machine's disk wait for up to d.
func VolumeSlow(d time.Duration) Fault {
	return Repeated(5*time.Millisecond, func(ctx context.Context, n *node) error {
		return VolumeHangs.During(context.WithoutCancel(ctx), n, Wait(d))
	})
}

// CrashLoop kills the postmaster again and again, whenever one runs after the pause.
func CrashLoop(pause time.Duration) Fault {
	return Repeated(pause, func(_ context.Context, n *node) error {
		_ = n.KillPostmaster() // it may not have been restarted yet
		return nil
	})
}

// PacketsLost drops that percentage of the packets between the node and the other hosts.
func PacketsLost(percent int) Fault {
	return Fault{
		func(_ context.Context, n *node) error { return n.LosePackets(percent) },
		func(_ context.Context, n *node) error { return n.LosePackets(0) },
	}
}

// NameServersDown makes them drop all queries.
func NameServersDown(servers ...*testcluster.NameServer) Fault {
	set := func(silent bool) Step {
		return Do(func() error {
			for _, s := range servers {
				s.Silent.Store(silent)
			}
			return nil
		})
	}
	return Fault{set(true), set(false)}
}

// NameServersSlow delays their responses.
func NameServersSlow(delay time.Duration, servers ...*testcluster.NameServer) Fault {
	set := func(d time.Duration) Step {
		return Do(func() error {
			for _, s := range servers {
				s.Delay.Store(int64(d))
			}
			return nil
		})
	}
	return Fault{set(delay), set(0)}
}

// Repeated runs step in the background, with a pause after each time, until the fault ends or step
// fails. The result may be in use on several nodes at once.
func Repeated(pause time.Duration, step Step) Fault {
	var mu sync.Mutex
	stop := map[*node]func() error{}
	begin := func(ctx context.Context, n *node) error {
		ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
		result := make(chan error, 1)
		go func() {
			err := step(ctx, n)
			for err == nil && harness.Sleep(ctx, pause) == nil {
				err = step(ctx, n)
			}
			result <- err
		}()
		mu.Lock()
		defer mu.Unlock()
		stop[n] = func() error { cancel(); return <-result }
		return nil
	}
	return Fault{begin, func(_ context.Context, n *node) error {
		mu.Lock()
		end := stop[n]
		mu.Unlock()
		return end()
	}}
}

// Everywhere is f on all nodes of the cluster at the same time.
func Everywhere(f Fault) Fault { return onEach(f, func(n *node) []*node { return n.Cluster().Nodes }) }

// On is f on these nodes at the same time, such as those of a site.
func On(f Fault, nodes ...*testcluster.Node) Fault {
	return onEach(f, func(*node) []*node { return nodes })
}

func onEach(f Fault, nodesOf func(*node) []*node) Fault {
	each := func(step Step) Step {
		return func(ctx context.Context, n *node) error {
			var wg sync.WaitGroup
			errs := make([]error, len(nodesOf(n)))
			for i, n := range nodesOf(n) {
				wg.Go(func() { errs[i] = Sequence(step)(ctx, n) })
			}
			wg.Wait()
			return errors.Join(errs...)
		}
	}
	return Fault{each(f.Begin), each(f.End)}
}

func cutPower(ctx context.Context, n *node) error { return n.Machine.CutPower(ctx) }

func onDisk(method func(*testcluster.Disk) error) Step {
	return func(_ context.Context, n *node) error { return method(n.Machine.Disk) }
}

func killBackend(_ context.Context, n *node) error {
	clients := procs.Titled(n.DataDir, "postgres postgres "+n.Host)
	found := procs.Find(clients)
	if procs.Signal(found[:min(1, len(found))], clients, syscall.SIGKILL) == 0 {
		return fmt.Errorf("%s has no backend of a client on its own host", n.Name)
	}
	return nil
}
