package founding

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
	Plain        bool              // it is not told --scope and --datadir
	KeepRecovery bool              // the settings of recovery that it leaves are used
	Recovery     map[string]string // used in their place, unless nil
}

// runMethod has the data directory made, and prepares its recovery.
func (f *Founder) runMethod(ctx context.Context, phase func(postgres.Phase)) error {
	m := f.Method
	args := m.Args
	if !m.Plain {
		args = append([]string{"--scope=" + f.Conf.Scope, "--datadir=" + f.Data.Path}, args...)
	}
	if err := f.Data.Vacate(); err != nil {
		return err
	}
	f.Log.Info("creating the new cluster with a custom method", "method", m.Name)
	phase(postgres.Phase{Name: postgres.PhaseProgress, Text: m.Name + " creates the data directory"})
	err := f.Data.Programs.Fill(ctx, f.Data.Path, m.Command, args, nil)
	if err := errors.Join(err, f.Server.EndScripts()); err != nil {
		return fmt.Errorf("bootstrap method %s: %w", m.Name, err)
	}
	if _, err := f.Data.ReadControl(ctx); err != nil {
		return fmt.Errorf("bootstrap method %s succeeded, but left no cluster in %s: %w", m.Name, f.Data.Path, err)
	}
	if err := f.Server.Sweep(ctx, nil); err != nil {
		return err
	}
	if err := errors.Join(f.Data.Tidy(), f.Data.Remove("postmaster.opts", "patroni.dynamic.json"), f.Conf.PrepareRecovery(m.Recovery, m.KeepRecovery)); err != nil {
		return err
	}
	phase(postgres.Phase{Name: postgres.PhaseProgress, Text: "replaying WAL on the data restored by " + m.Name})
	return f.Data.Sync()
}

// reasonFile is in the data directory of a cluster that could not be founded.
const reasonFile = "bootstrap-failed.txt"

// noteFailure leaves the reason where the data directory is kept for a look.
func (f *Founder) noteFailure(reason error) {
	if !disk.Exists(f.Data.Path) {
		return
	}
	if err := os.WriteFile(filepath.Join(f.Data.Path, reasonFile), []byte(reason.Error()+"\n"), f.Data.FileMode()); err != nil {
		f.Log.Debug("could not record why the bootstrap failed", "error", err)
	}
}
