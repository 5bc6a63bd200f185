//go:build linux

package accidents

import (
	"context"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/fault"
)

// cutPowerInMaintenance is repaired as docs/everyday.md says, since nothing starts by itself in
// maintenance mode.
func (s *site) cutPowerInMaintenance() fault.Fault {
	return fault.Fault{
		Begin: fault.Sequence(s.command("pause", "--wait"), fault.PowerCut.Begin),
		End: fault.Sequence(fault.PowerCut.End, s.restartAfterBoot, s.promoteInMaintenance,
			s.command("resume", "--wait")),
	}
}

// command runs an operator's command on the victim.
func (s *site) command(args ...string) fault.Step {
	return func(ctx context.Context, n *testcluster.Node) error {
		out, err := s.ctl(ctx, n, args...)
		s.logf("%s:\n%s", args[0], out)
		return err
	}
}

// restartAfterBoot repeats the command until the agent of n has started.
func (s *site) restartAfterBoot(ctx context.Context, n *testcluster.Node) error {
	return testcluster.AwaitEvery(ctx, time.Second, "the restart", func(ctx context.Context) error {
		if err := s.command("restart", s.Scope, n.Name, "--force")(ctx, n); err != nil {
			return err
		}
		_, err := s.SQL(ctx, n, "select 1") // patronictl also succeeds if the member has refused
		return err
	})
}

// promoteInMaintenance asks for a failover to n unless it has started as the primary.
func (s *site) promoteInMaintenance(ctx context.Context, n *testcluster.Node) error {
	return testcluster.AwaitEvery(ctx, time.Second, "a primary", func(ctx context.Context) error {
		rows, err := s.SQL(ctx, n, "select 1 where pg_is_in_recovery()")
		if err != nil || len(rows) == 0 {
			return err
		}
		return s.command("failover", "--candidate", n.Name, "--force")(ctx, n)
	})
}
