//go:build linux

package setups

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/fault"
)

func hostOperations() []soakOperation {
	return []soakOperation{
		operation("drill", "doctor is asked, and the primary loses power", 1, (*soakCluster).drill),
		operation("drift", "doctor is asked about a standby whose host differs", 1, (*soakCluster).letHostDrift),
		operation("reboot", "of one host", 1, (*soakCluster).rebootOne),
		operation("reboot-all", "all hosts are shut down, and booted", 1, (*soakCluster).rebootAll),
		operation("maintain-host", "a standby is paused for a restart", 2, (*soakCluster).maintainHost).printing(1),
		operation("move-dcs", "the keys move to another namespace", 2, (*soakCluster).moveKeys),
		operation("add-member", "a fourth member joins, and is removed", 3, (*soakCluster).addFourthMember),
		operation("witness", "a witness joins, and is removed", 3, (*soakCluster).addWitness),
		operation("replace-member", "an empty host replaces a lost one", 2, (*soakCluster).replaceMember),
		operation("new-address", "a standby's host is renumbered, and back", 1, (*soakCluster).changeAddress).
			needing(needsAddressUpdate),
		operation(lostMajorityOperation, "two hosts are lost, and return after etcd recover", 2,
			(*soakCluster).loseMajority),
	}
}

// drill holds doctor to its word. The round's fault strikes only while the lost host rejoins.
func (c *soakCluster) drill(ctx context.Context) error {
	old := c.turn.leader
	d, err := old.diagnose(ctx)
	if err != nil {
		return err
	}
	c.round.isDisturbed = true
	c.logf("doctor says %s; %s loses power", d.Status, old.Name)
	err = fault.PowerCut.During(ctx, old.Node, func(ctx context.Context, _ *testcluster.Node) error {
		if c.warningsOf(d) != nil {
			return c.idle(ctx)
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

func (c *soakCluster) rebootOne(ctx context.Context) error {
	return c.reboot(ctx, pick(c.random, c.members))
}

func (c *soakCluster) rebootAll(ctx context.Context) error {
	c.round.stopsService = true
	return c.reboot(ctx, c.members...)
}

func (c *soakCluster) reboot(ctx context.Context, hosts ...*member) error {
	limited, cancel := c.withTimeout(ctx)
	defer cancel()
	if err := onHosts(fault.ShutDown, hosts).During(limited, nil); err != nil {
		return err
	}
	return c.repeatable(c.catchUp)(ctx)
}

func (c *soakCluster) maintainHost(ctx context.Context) error {
	m := c.anyStandby()
	pause := c.ctlOnce("pause", "--member", m.Name)
	return runSteps(ctx, c.repeatableAs(pause, sequence(c.demote(m), pause)), m.stopService, m.startService,
		c.awaitEtcdMembers, c.tanistctl("resume", "--member", m.Name, "--wait"))
}

// moveKeys follows the guide to a migration to another DCS.
func (c *soakCluster) moveKeys(ctx context.Context) error {
	steps := []step{c.ctlOnce("pause", "--wait")}
	for _, m := range slices.Backward(c.others(nil)) {
		rename := m.editFile(func() error { m.set("namespace", fmt.Sprint("/moved", c.turn.number)); return nil })
		steps = append(steps, rename, m.stopService, m.startService, c.awaitEtcdMembers)
	}
	hasLeader := func(ctx context.Context) error {
		out, err := c.ctl(ctx, "list")
		if err == nil && !strings.Contains(out, "| Leader") {
			return errors.New(out)
		}
		return err
	}
	return runSteps(ctx, sequence(steps...), c.awaiting("list to show the leader", hasLeader),
		c.tanistctl("resume", "--wait"), c.repeatable(c.catchUp))
}

func (c *soakCluster) addFourthMember(ctx context.Context) error {
	c.members = c.machines
	return runSteps(ctx, c.joinHost(c.spare, nil), c.repeatable(c.catchUp), c.awaitEtcdMembers, c.loadProxy,
		c.demote(c.spare), c.removeSpare, c.loadProxy)
}

func (c *soakCluster) addWitness(ctx context.Context) error {
	c.members = c.machines
	return runSteps(ctx, c.joinHost(c.spare, nil, "--witness"), c.repeatable(c.awaitEtcdMembers), c.removeSpare)
}

func (c *soakCluster) removeSpare(ctx context.Context) error {
	c.members = c.machines[:soakMembers]
	err := runSteps(ctx, c.spare.stopService, c.tanistctl("remove-member", c.Scope, c.spare.Name, "--force"),
		c.awaitEtcdMembers)
	if err != nil {
		return err
	}
	return replaceHosts(ctx, c.spare)
}

func (c *soakCluster) replaceMember(ctx context.Context) error {
	m := pick(c.random, c.members)
	c.round.isDisturbed = true
	c.logf("%s is lost for good", m.Name)
	if err := replaceHosts(ctx, m); err != nil {
		return err
	}
	return runSteps(ctx, c.findLeader, c.joinHost(m, []string{"--replace", m.Name}), c.repeatable(c.catchUp))
}

func (c *soakCluster) loseMajority(ctx context.Context) error {
	survivor := pick(c.random, []*member{c.turn.leader, c.candidate(ctx)})
	c.round.isDisturbed = true
	c.logf("only %s survives", survivor.Name)
	c.allowNotice(finding.ArchiveGap, "pg_receivewal") // a recovered DCS skips timeline numbers
	namesRecovery := func(ctx context.Context) error {
		if out, _ := c.ctl(ctx, "list"); !strings.Contains(out, "tanistctl etcd recover") { // it exits with 1
			return fmt.Errorf("it says: %s", out)
		}
		return nil
	}
	recoverEtcd := c.ctlOnce("etcd", "recover", "--force")
	again := func(ctx context.Context) error {
		if c.checkEtcdMembers(ctx) == nil {
			return nil
		}
		return recoverEtcd(ctx)
	}
	lost := onHosts(fault.PowerCut, c.others(survivor))
	err := lost.During(ctx, nil, func(ctx context.Context, _ *testcluster.Node) error {
		return runSteps(ctx, c.awaiting("list to name the way back", namesRecovery), c.repeatableAs(recoverEtcd, again),
			func(ctx context.Context) error { return c.awaitSurvivorLeads(ctx, survivor) }, c.findLeader)
	})
	if err != nil {
		return err
	}
	return c.repeatable(sequence(c.awaitEtcdMembers, c.catchUp))(ctx)
}
