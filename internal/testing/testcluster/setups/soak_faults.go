//go:build linux

package setups

import (
	"context"
	"io/fs"
	"os"
	"sync"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/harness"
	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/fault"
)

// soakFault is something that goes wrong during an operation.
type soakFault struct {
	entry

	build func(c *soakCluster, victim *member) fault.Fault
	// sparesHosts says that it is no reason for a failover.
	sparesHosts bool
}

func soakFaults() []soakFault {
	plain := func(name, about string, f fault.Fault) soakFault {
		return soakFault{entry: entry{name, about}, build: func(*soakCluster, *member) fault.Fault { return f }}
	}
	ofDisk := func(name, about string, f func(*testcluster.Disk) fault.Fault) soakFault {
		return soakFault{entry: entry{name, about}, build: func(c *soakCluster, m *member) fault.Fault {
			disk := pick(c.random, m.Machine.Disks)
			c.logf("the fault will hit %s", disk.Dir)
			return f(disk)
		}}
	}
	return []soakFault{
		plain("power-cut", "a host loses power, and its unsynced writes", fault.PowerCut),
		{entry{"blackout", "all hosts do"}, func(c *soakCluster, _ *member) fault.Fault {
			return onHosts(fault.PowerCut, running(c.machines))
		}, false},
		plain("shutdown", "a host is shut down in order", fault.ShutDown),
		plain("sigterm-all", "a shutdown sends SIGTERM to all processes at once", fault.AllTerminated),
		plain("all-killed", "all processes of a host are killed", fault.AllKilled),
		plain("agent-killed", "an agent is killed", fault.Fault{Begin: fault.AgentKilled.Begin}),
		plain("agent-frozen", "an agent hangs", fault.AgentFrozen),
		plain("postmaster-killed", "a postmaster is killed", fault.PostmasterKilled),
		plain("backend-killed", "a backend is killed, so its server runs crash recovery", fault.BackendKilled),
		plain("partition", "a host is cut off", fault.HostCut),
		ofDisk("volume-full", "a host's disk for data, WAL or tablespaces is full", fault.DiskFull),
		ofDisk("volume-hangs", "one of those disks hangs", fault.DiskHangs),
		{entry{"repository-fails", "a backup repository denies all access"}, repositoryFails, true},
		{entry{"command-killed", "the operator's command is killed"}, func(c *soakCluster, _ *member) fault.Fault {
			return fault.Fault{Begin: fault.Do(func() error { c.round.strike.killStep(); return nil })}
		}, true},
	}
}

func repositoryFails(c *soakCluster, _ *member) fault.Fault {
	dir := pick(c.random, c.repositories())
	c.logf("the fault will hit %s", dir)
	chmod := func(mode fs.FileMode) fault.Step { return fault.Do(func() error { return os.Chmod(dir, mode) }) }
	return fault.Fault{Begin: chmod(0), End: chmod(0o755)}
}

// faultLengths are within the ttl, beyond it, and long enough for an outage to need a finding.
var faultLengths = []time.Duration{3 * time.Second, 15 * time.Second, 15 * time.Second, 35 * time.Second}

// strike is the fault of one round.
type strike struct {
	kind        soakFault
	stepsBefore int           // how many more steps of the operation it lets pass
	line        int           // of the step, after which it strikes; 0 is the start
	lines       chan struct{} // gets a value for each line of the step's output
	killStep    context.CancelFunc

	hasStruck, overlapped bool
	repairError           error
}

// expose runs a step of the operation. If the round's fault is due, it strikes during the step, and
// expose returns after the repair. So operations and faults never switch a machine concurrently.
func (c *soakCluster) expose(ctx context.Context, do step) error {
	s := c.round.strike
	if s == nil || s.hasStruck {
		return do(ctx)
	}
	if s.stepsBefore--; s.stepsBefore >= 0 || len(running(c.machines)) == 0 && !s.kind.sparesHosts {
		return do(ctx)
	}
	victim := c.drawVictim()
	f, length := s.kind.build(c, victim), pick(c.random, faultLengths)
	delay := 5 * time.Millisecond << c.random.IntN(8)
	stepCtx, kill := context.WithCancel(ctx)
	s.lines, s.killStep = make(chan struct{}, s.line), kill
	var striking sync.WaitGroup
	striking.Go(func() {
		s.awaitLine(stepCtx, delay)
		overlaps := stepCtx.Err() == nil
		s.hasStruck, s.repairError = c.inflict(ctx, f, victim, length)
		s.overlapped = s.hasStruck && overlaps
	})
	err := do(stepCtx)
	kill()
	striking.Wait()
	c.round.isDisturbed = c.round.isDisturbed || s.hasStruck && !s.kind.sparesHosts
	return err
}

// awaitLine returns a moment after the drawn line, or when the step has ended.
func (s *strike) awaitLine(ctx context.Context, delay time.Duration) {
	for range s.line {
		select {
		case <-s.lines:
		case <-ctx.Done():
		}
	}
	_ = harness.Sleep(ctx, delay) // the caller looks at ctx
}

// noteLine counts a line of progress. s may be nil.
func (s *strike) noteLine() {
	if s == nil {
		return
	}
	select {
	case s.lines <- struct{}{}:
	default:
	}
}

// drawVictim prefers the leader.
func (c *soakCluster) drawVictim() *member {
	hosts := running(c.machines)
	if len(hosts) == 0 || c.turn.leader.Running() && c.random.IntN(3) == 0 {
		return c.turn.leader
	}
	return pick(c.random, hosts)
}

// inflict begins and repairs the fault. One that finds no process to kill has not struck.
func (c *soakCluster) inflict(
	ctx context.Context, f fault.Fault, victim *member, length time.Duration,
) (hasStruck bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, length+c.machine.Timeout)
	defer cancel()
	c.logf("FAULT %s, victim %s", c.round.strike.kind.name, victim.Name)
	if f.End == nil {
		if err := f.Begin(ctx, victim.Node); err != nil {
			c.logf("the fault has missed: %v", err)
			return false, nil
		}
		return true, nil
	}
	defer c.logf("REPAIRED")
	return true, f.During(ctx, victim.Node, fault.Wait(length))
}
