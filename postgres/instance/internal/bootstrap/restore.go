package bootstrap

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
	"github.com/tanist-ha/tanist/postgres/instance/internal/process"
)

// Method is a user command that makes the data directory of the new cluster, in place of initdb.
type Method struct {
	Name         string
	Command      string            // shell-split
	Args         []string          // follow it, as --name=value
	Plain        bool              // do not pass --scope and --datadir
	KeepRecovery bool              // use the recovery settings that the command leaves
	Recovery     map[string]string // replaces those settings, unless nil
}

// runMethod runs the user's command to create the data directory, and prepares its recovery.
func (f *Bootstrapper) runMethod(ctx context.Context, phase func(postgres.Phase)) error {
	m := f.Method
	args := m.Args
	if !m.Plain {
		args = append([]string{"--scope=" + f.Conf.Scope, "--datadir=" + f.Data.Path}, args...)
	}
	if err := f.Data.Vacate(); err != nil {
		return err
	}
	f.Log.Info("creating the new cluster with a custom method", "method", m.Name)
	phase(postgres.Phase{Name: postgres.PhaseRestoring})
	phase(postgres.Phase{Name: postgres.PhaseProgress, Text: m.Name + " creates the data directory"})
	err := f.Data.Programs.Fill(ctx, f.Data.Path, m.Command, args, nil)
	if err := errors.Join(err, f.Server.EndScripts()); err != nil {
		return fmt.Errorf("method %s: %w", m.Name, err)
	}
	if _, err := f.Data.ReadControl(ctx); err != nil {
		return fmt.Errorf("method %s succeeded, but left no cluster in %s: %w", m.Name, f.Data.Path, err)
	}
	if err := f.Server.Sweep(ctx, nil); err != nil {
		return err
	}
	if err := errors.Join(
		f.Data.Tidy(),
		f.Data.Remove("postmaster.opts"),
		f.keepSettings(),
		f.Conf.PrepareRecovery(m.Recovery, m.KeepRecovery),
	); err != nil {
		return err
	}
	phase(postgres.Phase{Name: postgres.PhaseProgress, Text: "replaying WAL on the data restored by " + m.Name})
	return f.Data.Sync()
}

// keepSettings renames the backup's dynamic configuration. It may be the last copy, but a test
// cluster that used it would write to the archive of its source.
func (f *Bootstrapper) keepSettings() error {
	kept := f.Data.Under("backup.dynamic.json")
	switch err := os.Rename(f.Data.Under("patroni.dynamic.json"), kept); {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil:
		return fmt.Errorf("keep the backup's dynamic configuration: %w", err)
	}
	f.Log.Warn("the new cluster does not use the dynamic configuration of the backup, with its access rules, " +
		"synchronous mode and archiving (hint: if it replaces that cluster, review and apply them with " +
		"tanistctl edit-config --apply " + kept + ")")
	return nil
}

// startRestored starts the server, and returns when its recovery has ended.
func (f *Bootstrapper) startRestored(ctx context.Context, l process.Launch, phase func(postgres.Phase)) error {
	l.Args, l.Recovers = append(l.Args, f.Conf.RecoveryArguments()...), true
	phase(postgres.Phase{Name: postgres.PhaseReplaying})
	replay := func() error {
		_, err := f.Server.Start(ctx, l, func(postgres.Phase) {}) // PhaseStarting would read as that after initdb
		return err
	}
	if !disk.SurelyExists(f.Data.Under("recovery.signal")) {
		return replay()
	}
	return f.FeedWAL(ctx, replay)
}

// warnOfSubscriptions does not disable them, because a cluster that replaces its source needs them.
func (f *Bootstrapper) warnOfSubscriptions(ctx context.Context, conn postgres.Conn) {
	rows, err := conn.Query(ctx, `SELECT pg_catalog.string_agg(subname::text, ', ') FROM pg_catalog.pg_subscription
		WHERE subenabled AND pg_catalog.current_setting('max_logical_replication_workers') <> '0'`)
	if err != nil {
		f.Log.Warn("it is unknown whether the restored cluster has enabled subscriptions", "error", err)
	} else if names := rows[0][0]; names != nil {
		f.Log.Warn("the restored cluster has enabled subscriptions, which use the same replication slots as the "+
			"cluster that was backed up: if that still runs, it loses the rows that this one receives (hint: in a "+
			"copy, disable them now, and set max_logical_replication_workers to 0 before the next restore)",
			"subscriptions", *names)
	}
}

// reasonFile is written to the data directory of a failed bootstrap.
const reasonFile = "bootstrap-failed.txt"

// recordFailure writes the reason to the data directory, which is kept for inspection.
func (f *Bootstrapper) recordFailure(reason error) {
	if !disk.SurelyExists(f.Data.Path) {
		return
	}
	path := filepath.Join(f.Data.Path, reasonFile)
	if err := os.WriteFile(path, []byte(reason.Error()+"\n"), f.Data.FileMode()); err != nil {
		f.Log.Debug("could not record why the bootstrap failed", "error", err)
	}
}
