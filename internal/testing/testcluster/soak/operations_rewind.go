//go:build linux

package soak

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/fault"
)

func needsDataKept(c *cluster, _ context.Context) error {
	if c.Has("remove-data") {
		return errors.New("a member that cannot be rewound is cloned at once")
	}
	return nil
}

// rewindLate follows the guide to a former leader that does not rejoin. Until pg_rewind is allowed,
// that member is started on its diverged data, while a change of its settings is pending. It must
// then rejoin without a clone, and with that change.
func (c *cluster) rewindLate(ctx context.Context) error {
	const parameter = "max_files_per_process"
	old, value := c.Turn.Leader, strconv.Itoa(1001+c.Turn.Number)
	err := runSteps(ctx,
		c.ctlOnce("edit-config", "--force", "-s", "postgresql.use_pg_rewind=false", "-p", parameter+"="+value),
		c.catchUp, c.diverge(old), c.awaitDivergence(old))
	if err != nil {
		return err
	}
	hasChange := func(ctx context.Context) error { return old.ExpectValue(ctx, value, "show %s", parameter) }
	return runSteps(ctx, c.ctlOnce("edit-config", "--force", "-s", "postgresql.use_pg_rewind=true"),
		c.awaiting("the rewind of "+old.Name, sequence(c.caughtUp(), hasChange)),
		c.repeatable(sequence(c.ctlOnce("restart", "--pending", "--rolling", "--force"),
			c.checkParameter(parameter, value))))
}

// diverge gives the primary WAL of its own, and keeps its host down until the archive has the new
// timeline's WAL at the same positions.
func (c *cluster) diverge(old *member) step {
	// One long record covers the position of the former primary's checkpoint.
	const write = "select pg_logical_emit_message(false, 'diverged', repeat('x', %d << 20))"
	writeAlone := func(ctx context.Context, _ *testcluster.Node) error {
		return c.command(old, "psql", "-XAt", "--host", socketDir, "-c", fmt.Sprintf(write, 1), "-c", "checkpoint")(ctx)
	}
	failOver := func(ctx context.Context, _ *testcluster.Node) error {
		return runSteps(ctx, c.awaitApplications, c.sql(fmt.Sprintf(write, 20)), c.archiveAll)
	}
	lost := fault.Fault{
		Begin: fault.Sequence(fault.HostCut.Begin, writeAlone, fault.PowerCut.Begin),
		End:   fault.Sequence(fault.HostCut.End, fault.PowerCut.End),
	}
	return func(ctx context.Context) error {
		c.round.isDisturbed = true
		return lost.During(ctx, old.Node, failOver)
	}
}

// awaitDivergence fails if the member hangs in a start, or stays down without a reason.
func (c *cluster) awaitDivergence(m *member) step {
	return c.awaiting(m.Name+" to report its divergence", func(ctx context.Context) error {
		out, err := m.RunCtl(ctx, "explain", m.Name)
		if err == nil && !strings.Contains(out, "diverged from the leader") && !strings.Contains(out, "not a child") {
			return errors.New(out)
		}
		return err
	})
}
