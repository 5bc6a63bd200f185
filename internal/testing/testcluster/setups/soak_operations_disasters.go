//go:build linux

package setups

import (
	"context"
	"errors"
	"path/filepath"
	"strings"

	"github.com/tanist-ha/tanist/internal/testing/harness"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/fault"
)

// Operations that have only the repository. They may lose the commits that were not archived.

func (c *soakCluster) loseAllData(ctx context.Context) error {
	c.round.stopsService.Store(true)
	archived := c.ledger.Since()
	lose := func(ctx context.Context) error {
		err := onHosts(fault.PowerCut, c.members).Begin(ctx, nil)
		for _, m := range c.members {
			m.walDir = ""
			const script = `rm -rf "$0" "$1"/* "$2"/*/PG_* && sync -f "$0".etcd "$1" "$2"`
			remove := c.command(m, "sh", "-c", script, m.DataDir, c.volume("wal"), c.volume("tablespaces"))
			err = errors.Join(err, m.Machine.BootWithoutServices(), remove(ctx), m.startService(ctx))
		}
		return err
	}
	restore := c.ctlOnce("restore", "--force", "--to", "latest")
	again := func(ctx context.Context) error {
		if c.checkLeader(ctx) == nil {
			return nil
		}
		return restore(ctx)
	}
	letKeysExpire := func(ctx context.Context) error { return harness.Sleep(ctx, 2*c.ttl) }
	return runSteps(ctx, c.archiveAll, lose, c.awaitEtcdMembers, letKeysExpire, c.repeatableAs(restore, again),
		c.discardSince(archived), c.catchUp, c.finish("restore"))
}

// rebuild loses all hosts, lets restore create the first member, and joins the others.
func (c *soakCluster) rebuild(ctx context.Context, restore ...step) error {
	// The settings come from the last backup, and must not have the slot of a subscriber.
	if err := c.awaiting("a backup", c.ctlOnce("backup", "--type", "incremental"))(ctx); err != nil {
		return err
	}
	if err := c.awaitApplications(ctx); err != nil {
		return err
	}
	archived := c.ledger.Since()
	lose := func(ctx context.Context) error { return replaceHosts(ctx, c.members...) }
	c.round.stopsService.Store(true)
	c.restorePoints.requests++
	return runSteps(ctx, c.archiveAll, lose, sequence(restore...), c.discardSince(archived), c.joinOthers, c.loadProxy)
}

func (c *soakCluster) rebuildWithInit(ctx context.Context) error {
	m, kept := c.members[0], filepath.Join(c.Dir, "kept.yml")
	if err := c.command(m, "cp", m.ConfigFile, kept)(ctx); err != nil {
		return err
	}
	// With --no-start, the first call writes the file, and the second one restores.
	restore := c.initHost(m, "--from-backup", "--credentials", kept, "--force")
	if err := c.rebuild(ctx, restore, c.adaptFile(m), m.startService, restore); err != nil {
		return err
	}
	return c.finish("restore")(ctx)
}

// rebuildByHand follows the reference, which is the only way with other backup tools.
func (c *soakCluster) rebuildByHand(ctx context.Context) error {
	m := c.members[0]
	settings, err := c.ctl(ctx, "show-config")
	kept, errKept := c.WriteFile("kept-settings.yml", settings)
	if err := errors.Join(err, errKept); err != nil {
		return err
	}
	addMethod := m.editFile(func() error {
		m.set("bootstrap.method", "restore")
		m.set("bootstrap.restore.command", strings.Join(pgBackRestCommand("--link-all", "restore"), " "))
		m.set("bootstrap.restore.no_params", true)
		m.set("bootstrap.restore.keep_existing_recovery_conf", true)
		return nil
	})
	removeMethod := m.editFile(func() error {
		m.set("bootstrap.method", nil)
		m.set("bootstrap.restore", nil)
		return nil
	})
	err = c.rebuild(ctx, c.initHost(m), c.adaptFile(m), addMethod, m.startService, c.repeatable(c.findLeader),
		c.tanistctl("edit-config", "--force", "--apply", kept), c.tanistctl("restart", "--pending", "--force"),
		removeMethod)
	if err != nil {
		return err
	}
	return c.tanistctl("backup")(ctx)
}

// makeStagingCopy relies on the copy's new password to keep the clients away from it.
func (c *soakCluster) makeStagingCopy(ctx context.Context) error {
	m := c.spare
	restore := c.repeatable(c.command(m, append(c.initCommand(ctx, m, "staging"), "--copy-of", c.Scope, "--force")...))
	hasMark := func(ctx context.Context) error {
		out, err := m.run(ctx, c.PGBin+"/psql", "-XAt", "--host", socketDir, "-c", c.hasMarks(1))
		if err == nil && out != "t\n" {
			return errors.New("it lacks an archived commit")
		}
		return err
	}
	if _, err := c.makeMistake(ctx); err != nil {
		return err
	}
	return runSteps(ctx, c.archiveAll, restore, c.adaptFile(m), m.startService, c.abandonCopy, restore,
		c.awaiting("the staging copy", hasMark), func(ctx context.Context) error { return replaceHosts(ctx, m) })
}

// abandonCopy leaves the question of init unanswered, and then tries the remedy for lost data.
func (c *soakCluster) abandonCopy(ctx context.Context) error {
	m := c.spare
	if c.command(m, append(c.initCommand(ctx, m, "staging"), "--copy-of", c.Scope)...)(ctx) == nil {
		return errors.New("the copy was opened without a confirmation")
	}
	out, err := m.ctl(ctx, "restore", "--to", "latest", "--force")
	if err == nil || !strings.Contains(out, "tanist init") {
		return errors.Join(errors.New("a restore of an unfinished copy does not refer to tanist init"), err)
	}
	return nil
}
