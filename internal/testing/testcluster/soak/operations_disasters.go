//go:build linux

package soak

import (
	"context"
	"errors"
	"path/filepath"
	"slices"
	"strings"

	"github.com/tanist-ha/tanist/internal/testing/harness"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/fault"
)

// Operations that have only the repository. They may lose the commits that were not archived.

func (c *cluster) loseAllData(ctx context.Context) error {
	c.round.stopsService.Store(true)
	archived := c.Ledger.Since()
	lose := func(ctx context.Context) error {
		err := onHosts(fault.PowerCut, c.Members).Begin(ctx, nil)
		for _, m := range c.Members {
			m.WalDir = ""
			const script = `rm -rf "$0" "$1"/* "$2"/*/PG_* && sync -f "${0%/*}" "$1" "$2"`
			remove := c.command(m, "sh", "-c", script, m.DataDir, c.volume("wal"), c.volume("tablespaces"))
			err = errors.Join(err, m.Machine.BootWithoutServices(), remove(ctx), startService(m)(ctx))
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
	return runSteps(ctx, c.archiveAll, lose, c.AwaitEtcdMembers, letKeysExpire, c.repeatableAs(restore, again),
		c.discardSince(archived), c.catchUp, c.finish("restore"))
}

// rebuild calls lose, which must cut the power of all hosts. It then lets restore create the first
// member on an empty host, and joins the others.
func (c *cluster) rebuild(ctx context.Context, lose step, restore ...step) error {
	// The settings come from the last backup, and must not have the slot of a subscriber.
	if err := c.awaiting("a backup", c.ctlOnce("backup", "--type", "incremental"))(ctx); err != nil {
		return err
	}
	if err := c.awaitApplications(ctx); err != nil {
		return err
	}
	archived := c.Ledger.Since()
	replace := func(context.Context) error { return bootEmpty(c.Members...) }
	c.round.stopsService.Store(true)
	c.restorePoints.requests++
	return runSteps(ctx, c.archiveAll, lose, replace, sequence(restore...), c.discardSince(archived), c.joinOthers,
		c.loadProxy)
}

func (c *cluster) cutAllPower(ctx context.Context) error {
	c.logf("ALL HOSTS ARE LOST")
	hosts := slices.DeleteFunc(slices.Clone(c.Members), func(m *member) bool { return m == c.round.switchedOff })
	return onHosts(fault.PowerCut, hosts).Begin(ctx, nil)
}

// prepareInit keeps a member's file off its host, and returns the step that rebuilds with it.
func (c *cluster) prepareInit(ctx context.Context) (restore step, err error) {
	m, kept := c.Members[0], filepath.Join(c.Dir, "kept.yml")
	// With --no-start, the first call writes the file, and the second one restores.
	command := c.initHost(m, "--from-backup", "--credentials", kept, "--force")
	return sequence(command, c.adaptFile(m), startService(m), command), c.command(m, "cp", m.ConfigFile, kept)(ctx)
}

func (c *cluster) rebuildWithInit(ctx context.Context) error {
	restore, err := c.prepareInit(ctx)
	if err != nil {
		return err
	}
	if err := c.rebuild(ctx, c.cutAllPower, restore); err != nil {
		return err
	}
	return c.finish("restore")(ctx)
}

// rebuildByHand follows the reference, which is the only way with other backup tools.
func (c *cluster) rebuildByHand(ctx context.Context) error {
	m := c.Members[0]
	settings, err := c.RunCtl(ctx, "show-config")
	kept, errKept := c.WriteFile("kept-settings.yml", settings)
	if err := errors.Join(err, errKept); err != nil {
		return err
	}
	addMethod := editFile(m, func() error {
		m.Set("bootstrap.method", "restore")
		m.Set("bootstrap.restore.command", strings.Join(pgBackRestCommand("--link-all", "restore"), " "))
		m.Set("bootstrap.restore.no_params", true)
		m.Set("bootstrap.restore.keep_existing_recovery_conf", true)
		return nil
	})
	removeMethod := editFile(m, func() error {
		m.Set("bootstrap.method", nil)
		m.Set("bootstrap.restore", nil)
		return nil
	})
	err = c.rebuild(ctx, c.cutAllPower, c.initHost(m), c.adaptFile(m), addMethod, startService(m),
		c.repeatable(c.findLeader), c.tanistctl("edit-config", "--force", "--apply", kept),
		c.tanistctl("restart", "--pending", "--force"), removeMethod)
	if err != nil {
		return err
	}
	return c.tanistctl("backup")(ctx)
}

// makeStagingCopy relies on the copy's new password to keep the clients away from it.
func (c *cluster) makeStagingCopy(ctx context.Context) error {
	return runSteps(ctx, c.awaitApplications, c.copyWithMarks(1, c.abandonCopy), c.replaceSpare)
}

// refreshStagingCopy deletes the files that the runbook names, and no others.
func (c *cluster) refreshStagingCopy(ctx context.Context) error {
	m := c.spare
	const script = `rm -r "$0" "$0".* "$1" && find "$2" "$3"/*/ -mindepth 1 -delete`
	remove := c.command(m, "sh", "-c", script, m.DataDir, m.ConfigFile, c.volume("wal"), c.volume("tablespaces"))
	return runSteps(ctx, c.copyWithMarks(1, nil), stopService(m), remove, c.copyWithMarks(2, nil), c.replaceSpare)
}

// copyWithMarks commits a mark, and makes a copy, which must then have that many marks and accept a
// commit. beforeRestore may be nil.
func (c *cluster) copyWithMarks(count int, beforeRestore step) step {
	m := c.spare
	restore := c.repeatable(func(ctx context.Context) error {
		return c.command(m, append(c.initCommand(ctx, m, "staging"), "--copy-of", c.Scope, "--force")...)(ctx)
	})
	hasMarks := func(ctx context.Context) error {
		out, err := m.Output(ctx, c.PGBin+"/psql", "-XAtq", "--host", socketDir, "-c", "insert into marks values (0)",
			"-c", c.hasMarks(count))
		if err == nil && out != "t\n" {
			return errors.New("it lacks an archived commit")
		}
		return err
	}
	return sequence(c.commitMark, c.archiveAll, restore, c.adaptFile(m), startService(m), beforeRestore, restore,
		c.awaiting("the staging copy", hasMarks))
}

func (c *cluster) replaceSpare(ctx context.Context) error { return replaceHosts(ctx, c.spare) }

// abandonCopy leaves the question of init unanswered, and then tries the remedy for lost data.
func (c *cluster) abandonCopy(ctx context.Context) error {
	m := c.spare
	if c.command(m, append(c.initCommand(ctx, m, "staging"), "--copy-of", c.Scope)...)(ctx) == nil {
		return errors.New("the copy was opened without a confirmation")
	}
	out, err := m.RunCtl(ctx, "restore", "--to", "latest", "--force")
	if err == nil || !strings.Contains(out, "tanist init") {
		return errors.Join(errors.New("a restore of an unfinished copy does not refer to tanist init"), err)
	}
	return nil
}
