//go:build linux

package soak

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/internal/testing/harness"
	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/fault"
)

// soakFault is something that goes wrong during an operation.
type soakFault struct {
	entry

	build func(c *cluster, victim *member) fault.Fault
	// sparesHosts says that it is no reason for a failover.
	sparesHosts bool
}

func soakFaults() []soakFault {
	plain := func(name, about string, f fault.Fault) soakFault {
		return soakFault{entry: entry{name, about}, build: func(*cluster, *member) fault.Fault { return f }}
	}
	return slices.Concat([]soakFault{
		plain("power-cut", "a host loses power, and its unsynced writes", fault.PowerCut),
		{entry{"blackout", "all hosts do"}, func(c *cluster, _ *member) fault.Fault {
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
		{entry{"command-killed", "the operator's command is killed"}, func(c *cluster, _ *member) fault.Fault {
			return fault.Fault{Begin: fault.Do(func() error { c.round.strike.killStep(); return nil })}
		}, true},
	}, diskFaults(), repositoryFaults())
}

func diskFaults() (faults []soakFault) {
	for i, name := range append([]string{"data"}, furtherVolumes...) {
		add := func(suffix, about string, f func(*testcluster.Disk) fault.Fault) {
			faults = append(faults, soakFault{
				entry: entry{name + suffix, about},
				build: func(_ *cluster, m *member) fault.Fault { return f(m.Machine.Disks[i]) },
			})
		}
		add("-full", "that volume of a host is full", fault.DiskFull)
		add("-hung", "writes to it hang", fault.DiskHangs)
	}
	return faults
}

const repositoryHangs = "repository-hangs"

func repositoryFaults() []soakFault {
	return []soakFault{
		{entry{"repository-fails", "a backup repository denies all access"}, repositoryFails, true},
		{entry{repositoryHangs, "calls of pgBackRest get no answer"},
			beforePgBackRest(`while [ -e "$fault" ]; do sleep 1; done`), true},
		{entry{"repository-flaps", "half of those calls cannot connect"},
			beforePgBackRest(`[ "$(shuf -n 1 -i 0-1)" = 0 ] || { echo 'unable to connect' >&2; exit 49; }`), true},
	}
}

// pgBackRestShim comes first in PATH. It lets a directory fail like a repository on the network.
const pgBackRestShim = `#!/bin/sh
fault=$0.fault
case "$*" in *archive-push*.partial*) [ ! -e "$0.partials" ] || exit 45 ;; esac
case "$*" in *--stanza*) [ ! -e "$fault" ] || eval "$(cat "$fault")" ;; esac
PATH=${PATH#*"${0%/*}":} exec pgbackrest "$@"
`

func (c *cluster) installPgBackRestShim() error {
	dir, err := c.MakeDir("bin")
	if err != nil {
		return err
	}
	wrapped("sh", "-c", `PATH=$0:$PATH exec "$@"`, dir)(c)
	return os.WriteFile(dir+"/pgbackrest", []byte(pgBackRestShim), 0o755)
}

func beforePgBackRest(script string) func(*cluster, *member) fault.Fault {
	return func(c *cluster, _ *member) fault.Fault {
		file := c.Dir + "/bin/pgbackrest.fault"
		return fault.Fault{
			Begin: fault.Do(func() error { return os.WriteFile(file, []byte(script), 0o644) }),
			End:   fault.Do(func() error { return os.Remove(file) }),
		}
	}
}

func repositoryFails(c *cluster, _ *member) fault.Fault {
	dir := pick(c.random, c.repositories())
	c.logf("the fault will hit %s", dir)
	chmod := func(mode fs.FileMode) fault.Step { return fault.Do(func() error { return os.Chmod(dir, mode) }) }
	return fault.Fault{Begin: chmod(0), End: chmod(0o755)}
}

// faultLengths are within the ttl, and beyond it. An outage makes a long fault last longer.
var faultLengths = []time.Duration{3 * time.Second, 15 * time.Second, 15 * time.Second, 25 * time.Second}

// strike is the fault of one round.
type strike struct {
	kind        soakFault
	stepsBefore int           // how many more steps of the operation it lets pass
	chances     int           // how many steps may end too soon, before it strikes after one
	line        int           // of the step, after which it strikes; 0 is the start
	lines       chan struct{} // gets a value for each line of the step's output
	killStep    context.CancelFunc

	hasStruck, overlapped bool
	repairError           error
	outage                error // one that the fault does not excuse
}

// expose runs a step of the operation. If the round's fault is due, it strikes during the step, and
// expose returns after the repair. So operations and faults never switch a machine concurrently.
func (c *cluster) expose(ctx context.Context, do step) error {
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
		if s.chances--; !overlaps && s.chances > 0 {
			return
		}
		s.hasStruck, s.repairError = c.inflict(ctx, f, victim, length, stepCtx.Done())
		s.overlapped = s.hasStruck && overlaps
	})
	err := do(stepCtx)
	kill()
	striking.Wait()
	if s.hasStruck && !s.kind.sparesHosts {
		c.round.isDisturbed = true
		c.AllowDiagnosis(finding.CrashLoop) // it stays for ten minutes
	}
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
func (c *cluster) drawVictim() *member {
	hosts := running(c.machines)
	if len(hosts) == 0 || c.Turn.Leader.Running() && c.random.IntN(3) == 0 {
		return c.Turn.Leader
	}
	return pick(c.random, hosts)
}

// inflict begins and repairs the fault. One that finds no process to kill has not struck.
func (c *cluster) inflict(
	ctx context.Context, f fault.Fault, victim *member, length time.Duration, stepEnded <-chan struct{},
) (hasStruck bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, 3*length+2*c.Machine.Timeout)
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
	err = f.During(ctx, victim.Node, fault.Wait(length), fault.Do(func() error {
		s := c.round.strike
		if s.kind.sparesHosts { // a command may need the repository only in its last phase
			select {
			case <-stepEnded:
			case <-time.After(2 * length):
			}
		}
		if length > faultLengths[0] && !c.round.stopsService.Load() {
			s.outage = c.awaitServiceDespite(ctx, s.kind)
		}
		return nil
	}))
	if errors.Is(err, os.ErrProcessDone) { // the agent has exited, and its service restarts it
		return true, nil
	}
	return true, err
}
