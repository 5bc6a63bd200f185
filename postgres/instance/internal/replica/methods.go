package replica

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/tanist-ha/tanist/internal/pg/sqlresult"
	"github.com/tanist-ha/tanist/postgres"
)

// baseBackupRetryDelay is the pause before pg_basebackup is retried once, if another method
// follows.
const baseBackupRetryDelay = 5 * time.Second

// methods returns the replica creation methods for t, in order.
func (c *Copier) methods(t postgres.Task) ([]postgres.ReplicaMethod, error) {
	s, _ := c.Conf.Current()
	all := s.ReplicaMethods
	if len(t.Methods) > 0 {
		all = t.Methods
	}
	if len(all) == 0 {
		all = []postgres.ReplicaMethod{{Name: postgres.MethodBaseBackup}}
	}
	if t.Upstream != nil {
		return all, nil
	}
	all = slices.DeleteFunc(slices.Clone(all), func(m postgres.ReplicaMethod) bool {
		return !m.NoLeader || m.Name == postgres.MethodBaseBackup
	})
	if len(all) == 0 {
		return nil, errors.New("no upstream is specified, and every method in create_replica_methods needs one")
	}
	return all, nil
}

// copyBy tries the methods in order until one succeeds. The progress of each method names the one
// that failed before it.
func (c *Copier) copyBy(
	ctx context.Context, t postgres.Task, methods []postgres.ReplicaMethod, phase func(postgres.Phase),
) error {
	var failed error
	major := c.Data.Major()
	for k, m := range methods {
		report := phase
		if k > 0 {
			report = withFailedMethod(methods[k-1].Name, phase)
		}
		err := c.tryMethod(ctx, t, m, k+1 < len(methods), report)
		if err == nil {
			if len(methods) > 1 || m.Name != postgres.MethodBaseBackup {
				c.Log.Info("the data were copied", "method", m.Name)
			}
			return nil
		}
		// A rejected backup may be of another version, whose pg_basebackup would then fail.
		failed = errors.Join(failed, errors.Join(err, c.Data.UseVersion(major)))
		if ctx.Err() != nil {
			break
		}
		if k+1 < len(methods) {
			c.Log.Warn("a replica creation method failed; trying the next one",
				"method", m.Name, "next", methods[k+1].Name, "error", err)
		}
	}
	return oneLine(failed)
}

// withFailedMethod prefixes progress reports with the name of the method that failed.
func withFailedMethod(method string, phase func(postgres.Phase)) func(postgres.Phase) {
	return func(p postgres.Phase) {
		if p.Text != "" {
			p.Text = method + " has failed; " + p.Text
		}
		phase(p)
	}
}

// oneLine joins the reasons of several methods for people.
func oneLine(err error) error {
	joined, ok := err.(interface{ Unwrap() []error })
	if !ok || len(joined.Unwrap()) == 1 {
		return errors.Join(err)
	}
	all := joined.Unwrap()
	return fmt.Errorf("%w; before that: %w", all[len(all)-1], oneLine(errors.Join(all[:len(all)-1]...)))
}

// tryMethod makes a copy with one method. hasNext says that another method follows.
func (c *Copier) tryMethod(
	ctx context.Context, t postgres.Task, m postgres.ReplicaMethod, hasNext bool, phase func(postgres.Phase),
) error {
	if m.Name != postgres.MethodBaseBackup {
		return c.restore(ctx, t, m, phase)
	}
	err := c.copyFromServer(ctx, t, phase)
	if err == nil || !hasNext || ctx.Err() != nil {
		return err
	}
	c.Log.Warn("pg_basebackup failed; retrying once", "error", err)
	wait := time.NewTimer(baseBackupRetryDelay)
	defer wait.Stop()
	select {
	case <-ctx.Done():
		return err
	case <-wait.C:
	}
	return c.copyFromServer(ctx, t, phase)
}

// copyFromServer copies a running server.
func (c *Copier) copyFromServer(ctx context.Context, t postgres.Task, phase func(postgres.Phase)) error {
	u := t.Upstream
	if c.hasFiles() {
		reportStep(phase, "removing the files of an earlier attempt")
	}
	if err := c.clear(); err != nil {
		return err
	}
	if err := c.checkSource(ctx, t, func() int64 { return 0 }); err != nil {
		return err
	}
	if err := c.clearWALDir(ctx, t); err != nil {
		return err
	}
	stopTracking, err := c.trackCreated(ctx, u)
	if err != nil {
		return err
	}
	err = c.baseBackup(ctx, u, phase)
	stopTracking()
	if err == nil {
		return c.Data.MarkReceived()
	}
	// pg_basebackup runs with --no-clean, because it would delete by name, even if another volume
	// has been mounted there since.
	if left := c.clearAfter(err, phase); left != nil {
		return fmt.Errorf("%w; %w", err, left)
	}
	return err
}

// restore runs the user's command to restore a backup, and checks that it belongs to this cluster.
func (c *Copier) restore(
	ctx context.Context, t postgres.Task, m postgres.ReplicaMethod, phase func(postgres.Phase),
) error {
	if err := c.prepareRestore(m, phase); err != nil {
		return err
	}
	args, env := m.Args, []string(nil)
	connstring := ""
	if u := t.Upstream; u != nil {
		env = c.Roles.Secrets()
		connstring = c.Roles.ToolConninfo(c.Roles.Replication, u, "postgres").Format()
	}
	if !m.Plain {
		args = append(slices.Clone(args),
			"--scope="+c.Conf.Scope, "--role=replica", "--datadir="+c.Data.Path, "--connstring="+connstring)
	}
	phase(postgres.Phase{Name: postgres.PhaseProgress, Text: m.Name + " makes the copy"})
	stopTracking, err := c.trackCreated(ctx, t.Upstream)
	if err != nil {
		return err
	}
	err = c.Data.Programs.Fill(ctx, c.Data.Path, m.Command, args, env)
	err = errors.Join(err, c.Server.EndScripts())
	if stopTracking(); err != nil {
		return fmt.Errorf("create a replica by %s: %w", m.Name, err)
	}
	if err = c.checkRestored(ctx, t); err == nil {
		err = c.clearNewerTablespaces(ctx, t.Upstream)
	}
	if err != nil {
		return fmt.Errorf("the data restored by %s cannot be used: %w", m.Name, err)
	}
	return c.placeWAL()
}

// prepareRestore removes what is left of earlier data, unless the method makes use of it.
func (c *Copier) prepareRestore(m postgres.ReplicaMethod, phase func(postgres.Phase)) error {
	if m.KeepData {
		return c.Data.RecordLinked()
	}
	if c.hasFiles() {
		reportStep(phase, "removing the files of an earlier attempt")
	}
	if err := c.Data.RemoveCreated(); err != nil {
		return err
	}
	return c.Data.Vacate()
}

// checkRestored rejects a backup of another cluster, or on a timeline that the upstream abandoned.
func (c *Copier) checkRestored(ctx context.Context, t postgres.Task) error {
	if err := errors.Join(c.Server.CheckDown(), c.Server.Sweep(ctx, nil), c.Data.FollowData()); err != nil {
		return err
	}
	control, err := c.Data.ReadControl(ctx)
	if err != nil {
		return err
	}
	if t.SystemID != "" && control.SystemID != t.SystemID {
		return fmt.Errorf("it belongs to another cluster: its system identifier is %s, and ours is %s",
			control.SystemID, t.SystemID)
	}
	if t.Upstream == nil {
		return nil
	}
	role := c.Roles.WithCurrentPassword(c.Roles.Replication)
	conninfo := role.Conninfo(t.Upstream.Host, t.Upstream.Port, "replication")
	conn, err := c.Roles.OpenReplication(ctx, conninfo)
	if err != nil {
		return fmt.Errorf("ask %s for its timeline: %w", t.Upstream.Name, err)
	}
	defer sqlresult.Close(conn)
	id, err := sqlresult.Identify(ctx, conn)
	if err != nil {
		return err
	}
	if control.SystemID != id.SystemID {
		return fmt.Errorf("it belongs to another cluster: its system identifier is %s, and that of %s is %s",
			control.SystemID, t.Upstream.Name, id.SystemID)
	}
	var history postgres.History
	if id.Timeline > 1 {
		if history, err = sqlresult.History(ctx, conn, id.Timeline); err != nil {
			return err
		}
	}
	return c.Data.CheckBranch(control, id.Timeline, history)
}

// KeepsData reports whether the first method makes use of what is left in the data directory.
func (c *Copier) KeepsData() bool {
	s, _ := c.Conf.Current()
	return len(s.ReplicaMethods) > 0 && s.ReplicaMethods[0].KeepData
}
