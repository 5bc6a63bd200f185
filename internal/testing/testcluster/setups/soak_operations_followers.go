//go:build linux

package setups

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"syscall"

	"github.com/tanist-ha/tanist/internal/testing/routetest"
)

// Operations in which something outside the cluster has to follow its primary.

// usePgBouncer starts a new PgBouncer, because the secret and the passwords change over time.
func (c *soakCluster) usePgBouncer(ctx context.Context) error {
	m, name := c.turn.leader, fmt.Sprint("pgbouncer", c.turn.number)
	if _, err := m.ctl(ctx, "certificate", filepath.Join(c.Dir, name)); err != nil {
		return err
	}
	starting, cancel := c.withTimeout(ctx)
	defer cancel()
	bouncer, err := routetest.StartPgBouncer(starting, c.Cluster, name, "",
		fmt.Sprintf("restapi: {username: %q, password: %q, cacert: %s}", m.setting("restapi.authentication.username"),
			m.setting("restapi.authentication.password"), filepath.Join(c.Dir, name, "ca.crt")))
	if err != nil {
		return fmt.Errorf("start PgBouncer: %w", err)
	}
	pool, err := bouncer.Pool(ctx, "postgres")
	if err != nil {
		return err
	}
	defer pool.Close()
	write := c.awaiting("a commit through PgBouncer", func(ctx context.Context) error {
		_, err := pool.Exec(ctx, "insert into transfers default values")
		return err
	})
	err = runSteps(ctx, write, c.switchToStandby, c.catchUp, write)
	return errors.Join(err, bouncer.Follower.Signal(syscall.SIGTERM), bouncer.Server.Signal(syscall.SIGQUIT))
}

func (c *soakCluster) useStandbyCluster(ctx context.Context) error {
	return c.withStandbyCluster(ctx, c.repeatable(c.awaitStandbyCluster(1)),
		c.switchToStandby, c.catchUp, c.commitMark, c.awaitStandbyCluster(2))
}

// exchangeRoles goes there and back. Only the clients with a host list follow.
func (c *soakCluster) exchangeRoles(ctx context.Context) error {
	m := c.spare
	c.round.stopsService.Store(true)
	c.round.wasAsynchronous = true // a standby cluster ignores the mode
	onRobin := func(args ...string) step {
		return c.repeatable(c.command(m, append([]string{c.Programs.Tanistctl(), "-c", m.ConfigFile}, args...)...))
	}
	demote := func(hosts, slot string) []string {
		return []string{"demote-cluster", "--host", hosts, "--port", "5432", "--primary-slot-name", slot, "--force"}
	}
	isFollowed := c.awaiting("the former primary cluster to follow", func(ctx context.Context) (err error) {
		if err := m.exec(ctx, fmt.Sprintf("delete from marks where round = %d", c.turn.number)); err != nil {
			return err
		}
		for _, follower := range c.members {
			err = errors.Join(err, follower.expectValue(ctx, "true", "%s", c.hasMarks(0)))
		}
		return err
	})
	return c.withStandbyCluster(ctx, c.awaitStandbyCluster(1),
		c.tanistctl(demote(m.Host, soakScope)...), onRobin("promote-cluster", "--force"), isFollowed,
		onRobin(demote(c.hostList(), "robin")...), c.tanistctl("promote-cluster", "--force"),
		c.catchUp, c.tanistctl("backup"))
}

func (c *soakCluster) hostList() string {
	return c.members[0].Host + "," + c.members[1].Host + "," + c.members[2].Host
}

// withStandbyCluster commits a mark, and runs the steps while the spare host has a standby cluster.
func (c *soakCluster) withStandbyCluster(ctx context.Context, steps ...step) error {
	m, source := c.spare, c.members[0]
	setSlot := func(value string) step { return c.ctlOnce("edit-config", "--force", "-s", "slots.robin="+value) }
	follow := m.editFile(func() error {
		const logins = "postgresql.authentication."
		for _, path := range []string{"tls.secret", logins + "superuser.password", logins + "replication.password"} {
			m.set(path, source.setting(path))
		}
		m.set("bootstrap.dcs.standby_cluster", map[string]string{"host": c.hostList(), "primary_slot_name": "robin"})
		m.set("bootstrap.dcs.slots."+soakScope, map[string]string{"type": "physical", "cluster_type": "primary"})
		most, err := c.primary().queryValue(ctx, "show max_connections")
		m.set("bootstrap.dcs.postgresql.parameters.max_connections", most)
		return err
	})
	return runSteps(ctx, setSlot("{type: physical, cluster_type: primary}"), c.commitMark,
		c.command(m, c.initCommand(ctx, m, "robin")...), c.adaptFile(m), follow, m.startService, sequence(steps...),
		func(ctx context.Context) error { return replaceHosts(ctx, m) }, c.repeatable(setSlot("null")))
}

func (c *soakCluster) awaitStandbyCluster(marks int) step {
	return c.awaiting("the standby cluster to follow", func(ctx context.Context) error {
		return c.spare.expectValue(ctx, "true", "%s", c.hasMarks(marks))
	})
}
