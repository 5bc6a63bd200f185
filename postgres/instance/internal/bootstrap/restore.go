package bootstrap

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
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
		f.Data.Remove("postmaster.opts", "patroni.dynamic.json"),
		f.Conf.PrepareRecovery(m.Recovery, m.KeepRecovery),
	); err != nil {
		return err
	}
	phase(postgres.Phase{Name: postgres.PhaseProgress, Text: "replaying WAL on the data restored by " + m.Name})
	return f.Data.Sync()
}

// reasonFile is written to the data directory of a failed bootstrap.
const reasonFile = "bootstrap-failed.txt"

// recordFailure writes the reason to the data directory, which is kept for inspection.
func (f *Bootstrapper) recordFailure(reason error) {
	if !disk.Exists(f.Data.Path) {
		return
	}
	path := filepath.Join(f.Data.Path, reasonFile)
	if err := os.WriteFile(path, []byte(reason.Error()+"\n"), f.Data.FileMode()); err != nil {
		f.Log.Debug("could not record why the bootstrap failed", "error", err)
	}
}
