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

// useStandbyCluster runs one with a single member on the spare host.
func (c *soakCluster) useStandbyCluster(ctx context.Context) error {
	m, source := c.spare, c.members[0]
	setSlot := func(value string) step { return c.ctlOnce("edit-config", "--force", "-s", "slots.robin="+value) }
	follow := m.editFile(func() error {
		const logins = "postgresql.authentication."
		for _, path := range []string{"tls.secret", logins + "superuser.password", logins + "replication.password"} {
			m.set(path, source.setting(path))
		}
		m.set("bootstrap.dcs.standby_cluster", map[string]string{
			"host": source.Host + "," + c.members[1].Host + "," + c.members[2].Host, "primary_slot_name": "robin",
		})
		return nil
	})
	hasMarks := func(count int) step {
		return c.awaiting("the standby cluster to follow", func(ctx context.Context) error {
			return m.expectValue(ctx, "true", "%s", c.hasMarks(count))
		})
	}
	return runSteps(ctx, setSlot("{type: physical, cluster_type: primary}"), c.commitMark,
		c.command(m, c.initCommand(ctx, m, "robin")...), c.adaptFile(m), follow,
		m.startService, c.repeatable(hasMarks(1)), c.switchToStandby, c.catchUp, c.commitMark, hasMarks(2),
		func(ctx context.Context) error { return replaceHosts(ctx, m) }, c.repeatable(setSlot("null")))
}
