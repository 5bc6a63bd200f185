//go:build linux

package soak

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
func (c *cluster) usePgBouncer(ctx context.Context) error {
	m, name := c.Turn.Leader, fmt.Sprint("pgbouncer", c.Turn.Number)
	if _, err := m.RunCtl(ctx, "certificate", filepath.Join(c.Dir, name)); err != nil {
		return err
	}
	starting, cancel := c.WithTimeout(ctx)
	defer cancel()
	bouncer, err := routetest.StartPgBouncer(starting, c.Cluster, name, "",
		fmt.Sprintf("restapi: {username: %q, password: %q, cacert: %s}", setting(m, "restapi.authentication.username"),
			setting(m, "restapi.authentication.password"), filepath.Join(c.Dir, name, "ca.crt")))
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

func (c *cluster) useStandbyCluster(ctx context.Context) error {
	return c.withStandbyCluster(ctx, c.repeatable(c.awaitStandbyCluster(1)),
		c.switchToStandby, c.catchUp, c.commitMark, c.awaitStandbyCluster(2))
}

// exchangeRoles goes there and back. Only the clients with a host list follow.
func (c *cluster) exchangeRoles(ctx context.Context) error {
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
		if err := m.Execute(ctx, fmt.Sprintf("delete from marks where round = %d", c.Turn.Number)); err != nil {
			return err
		}
		for _, follower := range c.Members {
			err = errors.Join(err, follower.ExpectValue(ctx, "true", "%s", c.hasMarks(0)))
		}
		return err
	})
	return c.withStandbyCluster(ctx, c.awaitStandbyCluster(1),
		c.tanistctl(demote(m.Host, soakScope)...), onRobin("promote-cluster", "--force"), isFollowed,
		onRobin(demote(c.hostList(), "robin")...), c.tanistctl("promote-cluster", "--force"),
		c.catchUp, c.tanistctl("backup"))
}

func (c *cluster) hostList() string {
	return c.Members[0].Host + "," + c.Members[1].Host + "," + c.Members[2].Host
}

// withStandbyCluster commits a mark, and runs the steps while the spare host has a standby cluster.
func (c *cluster) withStandbyCluster(ctx context.Context, steps ...step) error {
	m, source := c.spare, c.Members[0]
	setSlot := func(value string) step { return c.ctlOnce("edit-config", "--force", "-s", "slots.robin="+value) }
	follow := editFile(m, func() error {
		const logins = "postgresql.authentication."
		for _, path := range []string{"tls.secret", logins + "superuser.password", logins + "replication.password"} {
			m.Set(path, setting(source, path))
		}
		m.Set("bootstrap.dcs.standby_cluster", map[string]string{"host": c.hostList(), "primary_slot_name": "robin"})
		m.Set("bootstrap.dcs.slots."+soakScope, map[string]string{"type": "physical", "cluster_type": "primary"})
		most, err := c.Primary().QueryValue(ctx, "show max_connections")
		m.Set("bootstrap.dcs.postgresql.parameters.max_connections", most)
		return err
	})
	return runSteps(ctx, setSlot("{type: physical, cluster_type: primary}"), c.commitMark,
		c.command(m, c.initCommand(ctx, m, "robin")...), c.adaptFile(m), follow, startService(m), sequence(steps...),
		func(ctx context.Context) error { return replaceHosts(ctx, m) }, c.repeatable(setSlot("null")))
}

func (c *cluster) awaitStandbyCluster(marks int) step {
	return c.awaiting("the standby cluster to follow", func(ctx context.Context) error {
		return c.spare.ExpectValue(ctx, "true", "%s", c.hasMarks(marks))
	})
}
