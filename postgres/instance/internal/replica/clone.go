package replica

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/datadir"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
	"github.com/tanist-ha/tanist/postgres/instance/internal/program"
	"github.com/tanist-ha/tanist/postgres/instance/internal/session"
)

// Clone carries out TaskClone: one attempt by each method. Whatever interrupts it, the marker keeps
// a partial copy from being started; a failure empties the directory again, so that its space is
// free for another attempt.
func (c *Copier) Clone(ctx context.Context, t postgres.Task, phase func(postgres.Phase)) error {
	methods, err := c.methods(t)
	if err != nil {
		return err
	}
	if err := c.Conf.PrepareDirEarly(); err != nil { // before hours of copying
		return err
	}
	major, err := c.checkMajor(ctx, t.Upstream)
	if err != nil {
		return err
	}
	methods = c.withoutOutdatedScript(methods, major)
	if err := c.prepareClone(ctx, t.Upstream, major); err != nil {
		return err
	}
	if err := c.copyBy(ctx, t, methods, phase); err != nil {
		if slices.ContainsFunc(methods, func(m postgres.ReplicaMethod) bool { return m.KeepData }) {
			return err // the next attempt resumes from these files
		}
		return errors.Join(err, c.discardPartialCopy(err, phase))
	}
	if t.Upstream == nil {
		if err := c.Conf.MarkOnlyArchive(); err != nil {
			return err
		}
	}
	reportStep(phase, "flushing the copy to disk")
	return c.finishClone(ctx)
}

// prepareClone ensures that nothing needs the data directory. The methods empty it. major is the
// source's version, or 0.
func (c *Copier) prepareClone(ctx context.Context, u *postgres.Upstream, major int) error {
	if err := c.Server.CheckDown(); err != nil {
		return err
	}
	switch state, problem := c.Data.Condition(); state {
	case postgres.DataDirReady:
		return errors.New("the data directory contains a complete cluster and is not overwritten (hint: to clone " +
			"again, remove it first)")
	case postgres.DataDirForeign, postgres.DataDirUnreadable:
		return fmt.Errorf("the data directory is %s and is not overwritten: %s", state, problem)
	}
	if err := c.Server.Sweep(ctx, nil); err != nil {
		return err
	}
	if u != nil {
		if err := c.Roles.WritePassFile(u.Host, u.Port); err != nil {
			return err
		}
	}
	if major != 0 {
		if err := c.Data.UseVersion(major); err != nil {
			return err
		}
	}
	return c.Data.BeginClone()
}

// trackCreated records what a method creates, in the data directory and in the tablespaces of u,
// until the returned function is called.
func (c *Copier) trackCreated(ctx context.Context, u *postgres.Upstream) (stop func(), err error) {
	if u == nil {
		return c.Data.TrackCreated(nil)
	}
	places, err := c.freeTablespaces(ctx, u)
	if err != nil {
		c.Log.Info("could not list the tablespaces: if the clone is interrupted, remove its files there manually",
			"upstream", u.Name, "error", err)
	}
	return c.Data.TrackCreated(places)
}

// discardPartialCopy deletes an incomplete copy and its marker.
func (c *Copier) discardPartialCopy(cause error, phase func(postgres.Phase)) error {
	if err := c.clearAfter(cause, phase); err != nil {
		return err
	}
	return c.Data.RemoveMarker()
}

// clearAfter is clear after a failure. That takes long for a large copy, and the task ends only
// afterwards, so the cause is reported first, in the words by which a member key shows a failure.
func (c *Copier) clearAfter(cause error, phase func(postgres.Phase)) error {
	if c.hasFiles() {
		reportStep(phase, fmt.Sprintf("failed: %v; removing the partial copy", cause))
	}
	return c.clear()
}

// hasFiles reports whether a copy has begun to write.
func (c *Copier) hasFiles() bool {
	return disk.MayExist(c.Data.Under("base")) || disk.MayExist(c.Data.Under("pg_wal"))
}

// clear deletes what was copied so far.
func (c *Copier) clear() error { return errors.Join(c.Data.RemoveCreated(), c.Data.Empty()) }

func (c *Copier) baseBackup(ctx context.Context, u *postgres.Upstream, phase func(postgres.Phase)) error {
	s, _ := c.Conf.Current()
	args := []string{
		"--pgdata=" + c.Data.Path, "--wal-method=stream", "--progress", "--no-sync", "--no-clean",
		"--dbname=" + c.Roles.CopyConninfo(c.Roles.Replication, u, "").Format(),
	}
	hasCheckpoint := slices.ContainsFunc(s.BaseBackup, func(o string) bool {
		return strings.HasPrefix(o, "--checkpoint")
	})
	if !hasCheckpoint {
		args = append(args, "--checkpoint=fast") // do not make a new member wait for minutes
	}
	local, err := c.Data.ReadLocal()
	if err != nil {
		return err
	}
	args = append(args, walOption(s.BaseBackup, local)...)
	progress := progressMeter{work: "base backup", phase: phase}
	reportStep(phase, "base backup: waiting for the first data from "+u.Name)
	cmd := program.Command{
		Path:     c.Data.Programs.Path(program.BaseBackup),
		Args:     append(args, s.BaseBackup...),
		Env:      c.Roles.ToolEnvironment(),
		Line:     func(line string) { progress.read(line, time.Now()) },
		Progress: progressLine,
	}
	if err := c.Hints.Clone(cmd.Run(ctx)); err != nil {
		return fmt.Errorf("copy from %s (%s): %w", u.Name, session.HostPort(u.Host, u.Port), err)
	}
	return nil
}

// finishClone checks the copy, flushes it to disk, and allows it to be started as a standby.
func (c *Copier) finishClone(ctx context.Context) error {
	if _, err := c.Data.ReadControl(ctx); err != nil {
		return err
	}
	if err := c.Data.Remove("recovery.signal", "postmaster.pid", "postmaster.opts"); err != nil {
		return err
	}
	if err := c.Data.Touch("standby.signal"); err != nil {
		return err
	}
	if err := c.Data.MarkReplaced(&postgres.Replaced{}); err != nil {
		return err
	}
	if err := c.Conf.AdoptCopy(); err != nil {
		return err
	}
	if err := c.restoreLocal(); err != nil {
		return err
	}
	c.Data.PutLogsBack(true)
	c.Conf.ReopenCopy()
	if err := c.Conf.AddBootstrapRules(); err != nil {
		return err
	}
	if err := c.Data.Sync(); err != nil {
		return err
	}
	return c.Data.WriteMarker(datadir.Marker{Work: postgres.TaskClone, Whole: true})
}
