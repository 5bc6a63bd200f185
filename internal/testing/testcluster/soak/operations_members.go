//go:build linux

package soak

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/fault"
)

func memberOperations() []soakOperation {
	return []soakOperation{
		operation("add-member", "a fourth member joins, and is removed", 3, (*cluster).addFourthMember),
		operation("witness", "two members run with one, and a lost host is replaced at another address", 6,
			(*cluster).runWithWitness).needing(needsAll(needsEmbeddedEtcd("a witness"), needsNoCascade)),
		operation("lost-disk", "a member gets empty disks, and keeps its file", 1, (*cluster).replaceDisks),
		operation("replace-member", "an empty host replaces a lost one", 2, (*cluster).replaceMember),
		operation("new-address", "a standby's host is renumbered, and back", 1, (*cluster).changeAddress).
			needing(needsAll(needsEmbeddedEtcd("etcd update-address"), needsAddressUpdate)),
		operation("lost-majority", "two hosts are lost, and return after etcd recover", 2,
			(*cluster).loseMajority).needing(needsEmbeddedEtcd("etcd recover")),
	}
}

func (c *cluster) addFourthMember(ctx context.Context) error {
	return runSteps(ctx, c.add(c.spare), c.remove(c.spare))
}

// add lets an empty host join as a standby.
func (c *cluster) add(m *member, tokenFlags ...string) step {
	enrol := func(context.Context) error {
		c.Members = slices.DeleteFunc(slices.Clone(c.machines), func(host *member) bool {
			return host != m && !slices.Contains(c.Members, host)
		})
		return nil
	}
	return sequence(c.findLeader, enrol, c.joinHost(m, tokenFlags), c.repeatable(c.catchUp), c.AwaitEtcdMembers,
		c.loadProxy)
}

// remove takes a member or a witness out of the cluster, and empties its host.
func (c *cluster) remove(m *member) step {
	return sequence(c.demote(m), stopService(m), c.discard(m),
		c.tanistctl("remove-member", c.Scope, m.Name, "--force"), c.AwaitEtcdMembers, c.catchUp, c.loadProxy)
}

// discard cuts the power of a host, and puts an empty one at its address.
func (c *cluster) discard(m *member) step {
	return func(ctx context.Context) error {
		c.logf("the host of %s is gone for good", m.Name)
		c.Members = slices.DeleteFunc(slices.Clone(c.Members), func(other *member) bool { return other == m })
		return replaceHosts(ctx, m)
	}
}

func needsNoCascade(c *cluster, _ context.Context) error {
	if c.Has("cascade") {
		return errors.New("a cascade needs all three members")
	}
	return nil
}

// runWithWitness leaves two hosts with each other's names.
func (c *cluster) runWithWitness(ctx context.Context) error {
	removed := c.anyStandby()
	err := runSteps(ctx, c.joinHost(c.spare, nil, "--witness"), c.AwaitEtcdMembers, c.catchUp, c.remove(removed),
		c.awaiting("a synchronous standby", c.checkSynchronousStandby))
	if err != nil {
		return err
	}
	lost := pick(c.random, c.Members)
	c.round.isDisturbed = true
	if err := c.discard(lost)(ctx); err != nil {
		return err
	}
	lost.Name, removed.Name = removed.Name, lost.Name
	return runSteps(ctx, c.add(removed, "--replace", removed.Name), c.add(lost), c.remove(c.spare))
}

func (c *cluster) replaceDisks(ctx context.Context) error {
	m := pick(c.random, c.Members)
	c.round.isDisturbed = true
	c.logf("%s loses its disks", m.Name)
	file, err := os.ReadFile(m.ConfigFile)
	if err := errors.Join(err, replaceHosts(ctx, m), m.WriteConfigText(string(file))); err != nil {
		return err
	}
	return runSteps(ctx, startService(m), c.findLeader, c.repeatable(c.catchUp), c.AwaitEtcdMembers)
}

func (c *cluster) replaceMember(ctx context.Context) error {
	m := pick(c.random, c.Members)
	c.round.isDisturbed = true
	return runSteps(ctx, c.discard(m), c.add(m, "--replace", m.Name))
}

func (c *cluster) loseMajority(ctx context.Context) error {
	survivor := pick(c.random, []*member{c.Turn.Leader, c.Candidate(ctx)})
	c.round.isDisturbed = true
	c.logf("only %s survives", survivor.Name)
	c.AllowNotice(finding.ArchiveGap, "pg_receivewal") // a recovered DCS skips timeline numbers
	recoverEtcd := c.ctlOnce("etcd", "recover", "--force")
	again := func(ctx context.Context) error {
		if c.CheckEtcdMembers(ctx) == nil {
			return nil
		}
		return recoverEtcd(ctx)
	}
	lost := onHosts(fault.PowerCut, c.Others(survivor))
	err := lost.During(ctx, nil, func(ctx context.Context, _ *testcluster.Node) error {
		return runSteps(ctx, c.awaiting("list to name the way back", c.checkNamesRecovery),
			c.repeatableAs(recoverEtcd, again),
			func(ctx context.Context) error { return c.AwaitSurvivorLeads(ctx, survivor) }, c.findLeader)
	})
	if err != nil {
		return err
	}
	return c.repeatable(sequence(c.AwaitEtcdMembers, c.catchUp))(ctx)
}

func (c *cluster) checkNamesRecovery(ctx context.Context) error {
	if out, _ := c.RunCtl(ctx, "list"); !strings.Contains(out, "tanistctl etcd recover") { // it exits with 1
		return fmt.Errorf("it says: %s", out)
	}
	return nil
}
