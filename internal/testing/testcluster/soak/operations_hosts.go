//go:build linux

package soak

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/fault"
)

func hostOperations() []soakOperation {
	return []soakOperation{
		operation("drill", "doctor is asked, and the primary loses power", 1, (*cluster).drill),
		operation("drift", "doctor is asked about a standby whose host differs", 1, (*cluster).letHostDrift),
		operation("failover", "the operator forces one", 1, (*cluster).forceFailover),
		operation("refused-partial", "the archive refuses the .partial segment of a promotion", 1,
			(*cluster).refusePartials),
		operation("locked-catalog", "a standby is lost while the primary rewrites pg_authid", 1,
			(*cluster).lockCatalog),
		operation("late-rewind", "a former primary waits until pg_rewind is allowed", 1, (*cluster).rewindLate).
			needing(needsDataKept),
		operation("restart-agent", "of one host", 1, (*cluster).restartAgent),
		operation("reboot", "of one host", 1, (*cluster).rebootOne),
		operation("reboot-all", "all hosts are shut down, and booted", 1, (*cluster).rebootAll),
		operation("maintain-host", "a standby is paused for a restart", 2, (*cluster).maintainHost).printing(1),
		operation("move-dcs", "the keys move to another namespace", 2, (*cluster).moveKeys),
	}
}

// drill holds doctor to its word. The round's fault strikes only while the lost host rejoins.
func (c *cluster) drill(ctx context.Context) error {
	old := c.Turn.Leader
	d, err := c.askDoctor(ctx)
	if err != nil {
		return err
	}
	c.round.isDisturbed = true
	c.logf("doctor says %s; %s loses power", d.Status, old.Name)
	err = fault.PowerCut.During(ctx, old.Node, func(ctx context.Context, _ *testcluster.Node) error {
		if c.doubtsOf(d) != nil {
			return c.Idle(ctx)
		}
		c.round.count("check of doctor's promise")
		if err := runSteps(ctx, c.awaitApplications, c.findLeader, c.writeToEachDatabase); err != nil {
			return fmt.Errorf("doctor warned of nothing, but the failover has not worked: %w", err)
		}
		return nil
	})
	if err != nil {
		return err
	}
	return c.repeatable(c.catchUp)(ctx)
}

func (c *cluster) forceFailover(ctx context.Context) error {
	return c.promoteWith("failover", c.Candidate(ctx))(ctx)
}

// refusePartials makes pgBackRest answer as it does after an earlier promotion in the same segment.
// A real one cannot be arranged, because the load keeps completing segments.
func (c *cluster) refusePartials(ctx context.Context) error {
	file := c.Dir + "/bin/pgbackrest.partials"
	if err := os.WriteFile(file, nil, 0o644); err != nil {
		return err
	}
	err := errors.Join(runSteps(ctx, c.switchToStandby, c.archiveAll), os.Remove(file))
	for _, m := range running(c.Members) { // the operator deletes the copies, which would count as growth
		err = errors.Join(err, c.command(m, "rm", "-rf", m.DataDir+".skipped-wal")(ctx))
	}
	return err
}

// lockCatalog keeps everybody from logging in, for as long as a commit waits for the lost standby.
// That wait must end without the standby, if necessary by the agent's terminating the command.
func (c *cluster) lockCatalog(ctx context.Context) error {
	c.round.isDisturbed = true
	rewrite := func(ctx context.Context, _ *testcluster.Node) error {
		ctx, cancel := c.WithTimeout(ctx)
		defer cancel()
		if err := c.Turn.Leader.Exec(ctx, "vacuum full pg_authid"); err != nil && ctx.Err() != nil {
			return fmt.Errorf("the catalog has stayed locked: %w", err)
		} else if err != nil {
			c.logf("the rewrite has ended with: %v", err)
		}
		return nil
	}
	if err := fault.PowerCut.During(ctx, c.Candidate(ctx).Node, rewrite); err != nil {
		return err
	}
	return c.repeatable(c.catchUp)(ctx)
}

func (c *cluster) restartAgent(ctx context.Context) error {
	m := pick(c.random, c.Members)
	return runSteps(ctx, stopService(m), startService(m), c.repeatable(c.catchUp))
}

func (c *cluster) rebootOne(ctx context.Context) error {
	return c.reboot(ctx, pick(c.random, c.Members))
}

func (c *cluster) rebootAll(ctx context.Context) error {
	c.round.stopsService.Store(true)
	return c.reboot(ctx, c.Members...)
}

func (c *cluster) reboot(ctx context.Context, hosts ...*member) error {
	limited, cancel := c.WithTimeout(ctx)
	defer cancel()
	if err := onHosts(fault.ShutDown, hosts).During(limited, nil); err != nil {
		return err
	}
	return c.repeatable(c.catchUp)(ctx)
}

func (c *cluster) maintainHost(ctx context.Context) error {
	m := c.leafStandby()
	pause := c.ctlOnce("pause", "--member", m.Name)
	return runSteps(ctx, c.repeatableAs(pause, sequence(c.demote(m), pause)), stopService(m), startService(m),
		c.AwaitEtcdMembers, c.tanistctl("resume", "--member", m.Name, "--wait"))
}

// moveKeys follows the guide to a migration to another DCS.
func (c *cluster) moveKeys(ctx context.Context) error {
	steps := []step{c.ctlOnce("pause", "--wait")}
	for _, m := range slices.Backward(c.Others(nil)) {
		rename := editFile(m, func() error { m.Set("namespace", fmt.Sprint("/moved", c.Turn.Number)); return nil })
		steps = append(steps, rename, stopService(m), startService(m), c.AwaitEtcdMembers)
	}
	hasLeader := func(ctx context.Context) error {
		out, err := c.RunCtl(ctx, "list")
		if err == nil && !strings.Contains(out, "| Leader") {
			return errors.New(out)
		}
		return err
	}
	return runSteps(ctx, sequence(steps...), c.awaiting("list to show the leader", hasLeader),
		c.tanistctl("resume", "--wait"), c.repeatable(c.catchUp))
}
