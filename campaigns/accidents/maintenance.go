//go:build linux

package accidents

import (
	"context"
	"errors"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/fault"
)

// cutPowerInMaintenance is repaired as docs/everyday.md says, since nothing starts by itself in
// maintenance mode.
func (s *scenario) cutPowerInMaintenance() fault.Fault {
	return fault.Fault{
		Begin: fault.Sequence(s.command("pause", "--wait"), fault.PowerCut.Begin),
		End:   fault.Sequence(fault.PowerCut.End, s.restartAfterBoot, s.command("resume", "--wait")),
	}
}

// command runs an operator's command on the victim.
func (s *scenario) command(args ...string) fault.Step {
	return func(ctx context.Context, n *testcluster.Node) error {
		out, err := s.ctl(ctx, n, args...)
		s.logf("%s:\n%s", args[0], out)
		return err
	}
}

// restartAfterBoot repeats the command until the agent of n has started.
func (s *scenario) restartAfterBoot(ctx context.Context, n *testcluster.Node) error {
	return testcluster.AwaitEvery(ctx, time.Second, "the restart", func(ctx context.Context) error {
		if err := s.command("restart", s.Scope, n.Name, "--force")(ctx, n); err != nil {
			return err
		}
		if _, runs := n.Postmaster(); !runs { // patronictl also succeeds if the member has refused
			return errors.New("no server runs")
		}
		return nil
	})
}
