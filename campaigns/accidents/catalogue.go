//go:build linux

package accidents

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/internal/testing/harness"
	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/fault"
)

// resolverTimeout is how long a resolver waits for one name server by default.
const resolverTimeout = 5 * time.Second

var (
	powerCut      = accident{name: "power-cut", fault: onTarget(fault.PowerCut), visible: true, lossy: true}
	reboot        = accident{name: "reboot", fault: onTarget(fault.ShutDown), brief: true}
	shutdown      = accident{name: "shutdown", fault: onTarget(fault.ShutDown), visible: true}
	sigtermAll    = accident{name: "sigterm-all", fault: onTarget(fault.AllTerminated), visible: true}
	standbysFirst = accident{name: "standbys-stop-first", fault: (*scenario).stopStandbysFirst, brief: true}
	primaryFirst  = accident{name: "primary-stops-first", fault: (*scenario).stopPrimaryFirst, brief: true}
	frozenHost    = accident{name: "frozen-host", fault: onTarget(fault.HostFrozen), visible: true, lossy: true}

	killBackend    = accident{name: "kill-backend", fault: onTarget(fault.BackendKilled), brief: true}
	killPostmaster = accident{name: "kill-postmaster", fault: onTarget(fault.PostmasterKilled), brief: true}
	killAgent      = accident{name: "kill-agent", fault: onTarget(fault.Fault{Begin: fault.AgentKilled.Begin})}
	killAll        = accident{name: "kill-all", fault: onTarget(fault.AllKilled), brief: true, lossy: true}
	crashLoop      = accident{
		name: "crash-loop", fault: onTarget(fault.CrashLoop(3 * time.Second)), visible: true,
		remembered: finding.CrashLoop,
	}

	crashAfterTypo    = accident{name: "typo-then-kill-backend", fault: afterTypos(fault.BackendKilled.Begin)}
	powerCutAfterTypo = accident{name: "typo-then-power-cut", fault: afterTypos(everywhereAndBack(fault.PowerCut))}

	powerCutInMaintenance = accident{name: "power-cut-in-maintenance", fault: (*scenario).cutPowerInMaintenance}

	fullDisk     = accident{name: "full-disk", fault: (*scenario).fillDisks, visible: true, lossy: true}
	slowDisk     = accident{name: "slow-disk", fault: onTarget(fault.VolumeSlow(300 * time.Millisecond))}
	hangingDisk  = accident{name: "hung-disk", fault: onTarget(fault.VolumeHangs), visible: true, lossy: true}
	detachedDisk = accident{name: "detached-disk", fault: onTarget(fault.VolumeDetached), visible: true, lossy: true}
	lateDisk     = accident{name: "late-disk", fault: (*scenario).mountLate, visible: true}

	partition       = accident{name: "partition", fault: onTarget(fault.HostCut), visible: true, lossy: true}
	packetLoss      = accident{name: "packet-loss", fault: onTarget(fault.PacketsLost(10)), lossy: true}
	firstDNSDown    = accident{name: "first-dns-down", fault: (*scenario).silenceFirstNameServer, brief: true}
	firstDNSLostToo = accident{name: "power-cut-with-first-dns", fault: (*scenario).cutPowerWithNameServer, lossy: true}
	slowDNS         = accident{name: "slow-dns", fault: (*scenario).delayNameServers, brief: true}
	noDNS           = accident{name: "no-dns", fault: (*scenario).silenceNameServers}
	archiveRefuses  = accident{name: "archive-refuses", fault: (*scenario).refuseWAL, visible: true}
	archiveHangs    = accident{name: "archive-hangs", fault: (*scenario).hangArchive}
)

func onTarget(f fault.Fault) func(*scenario) fault.Fault {
	return func(s *scenario) fault.Fault { return s.onTarget(f) }
}

// onTarget extends a fault of one node to all hosts, if they are the cell's target.
func (s *scenario) onTarget(f fault.Fault) fault.Fault {
	if s.cell.target == allHosts {
		return fault.Everywhere(f)
	}
	return f
}

// unsupervised is begin with a service manager that restarts nothing. Its end starts the agent.
func unsupervised(begin fault.Step) fault.Fault {
	return fault.Fault{
		Begin: func(ctx context.Context, n *testcluster.Node) error {
			n.Machine.DisableServices()
			return begin(ctx, n)
		},
		End: func(_ context.Context, n *testcluster.Node) error { return n.Machine.EnableServices() },
	}
}

// on runs the steps on other nodes than the victim, one node after the other.
func on(nodes []*testcluster.Node, steps ...fault.Step) fault.Step {
	return func(ctx context.Context, _ *testcluster.Node) error {
		for _, n := range nodes {
			if err := fault.Sequence(steps...)(ctx, n); err != nil {
				return err
			}
		}
		return nil
	}
}

// stopStandbysFirst leaves the primary alone for a while. The hosts boot in the same order.
func (s *scenario) stopStandbysFirst() fault.Fault {
	standbys := s.primary.Others()
	return fault.Fault{
		Begin: fault.Sequence(on(standbys, fault.ShutDown.Begin), fault.Wait(5*time.Second), fault.ShutDown.Begin),
		End:   fault.Sequence(on(standbys, fault.Boot), fault.Wait(5*time.Second), fault.Boot),
	}
}

// stopPrimaryFirst also boots the former primary first, although its data is the oldest.
func (s *scenario) stopPrimaryFirst() fault.Fault {
	all := slices.Insert(s.primary.Others(), 0, s.primary)
	return fault.Fault{
		Begin: on(all, fault.ShutDown.Begin, fault.Wait(3*time.Second)),
		End:   on(all, fault.Boot, fault.Wait(2*time.Second)),
	}
}

// fillDisks also uses up the WAL segments that PostgreSQL has allocated in advance.
func (s *scenario) fillDisks() fault.Fault {
	full := s.onTarget(fault.VolumeFull)
	switchWAL := fault.Sequence(s.switchWAL, fault.Wait(time.Second))
	full.Begin = fault.Sequence(full.Begin, fault.Wait(5*time.Second), switchWAL, switchWAL, switchWAL, switchWAL)
	return full
}

// switchWAL is a part of the load, so it may fail as the clients do.
func (s *scenario) switchWAL(ctx context.Context, _ *testcluster.Node) error {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	_ = s.writer().Exec(ctx, "select pg_switch_wal()")
	return nil
}

func (s *scenario) mountLate() fault.Fault {
	checkRootDisk := func(_ context.Context, n *testcluster.Node) error {
		if _, err := os.Stat(filepath.Join(n.DataDir, "base")); err == nil {
			s.fail("%s was cloned onto the root disk", n.Name)
		}
		return nil
	}
	return fault.Fault{Begin: fault.VolumeLate.Begin, End: fault.Sequence(checkRootDisk, fault.VolumeLate.End)}
}

func (s *scenario) silenceFirstNameServer() fault.Fault {
	return s.withRoutineRestart(fault.NameServersDown(s.nameServers[0]))
}

func (s *scenario) delayNameServers() fault.Fault {
	return s.withRoutineRestart(fault.NameServersSlow(2*time.Second, s.nameServers...))
}

func (s *scenario) silenceNameServers() fault.Fault { return fault.NameServersDown(s.nameServers...) }

// withRoutineRestart restarts the victim's agent during f, because established connections need no
// lookup. Names still resolve, so the member has to stream again before the repair.
func (s *scenario) withRoutineRestart(f fault.Fault) fault.Fault {
	returns := func(ctx context.Context, n *testcluster.Node) error {
		ctx, cancel := harness.WithTimeout(ctx, s.patience())
		defer cancel()
		if err := testcluster.AwaitEvery(ctx, time.Second, "all to stream", s.allStream); err != nil {
			s.fail("%s did not return from a restart while lookups were slow: %v", n.Name, err)
		}
		return nil
	}
	f.Begin = fault.Sequence(f.Begin, fault.RestartAgent, returns)
	return f
}

// cutPowerWithNameServer is the loss of a rack that has the primary and the first name server.
func (s *scenario) cutPowerWithNameServer() fault.Fault {
	down := fault.NameServersDown(s.nameServers[0])
	return fault.Fault{
		Begin: fault.Sequence(down.Begin, fault.PowerCut.Begin),
		End:   fault.Sequence(down.End, fault.PowerCut.End),
	}
}

func (s *scenario) refuseWAL() fault.Fault {
	mode := func(m os.FileMode) fault.Step {
		return fault.Do(func() error { return os.Chmod(s.repository.Dir, m) })
	}
	return fault.Fault{Begin: fault.Sequence(mode(0), s.switchWAL), End: mode(0o755)}
}

func (s *scenario) hangArchive() fault.Fault {
	f := fault.DiskHangs(s.repository)
	f.Begin = fault.Sequence(f.Begin, s.switchWAL)
	return f
}
