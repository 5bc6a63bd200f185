package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/tanist-ha/tanist/internal/doctor/inspection"
)

// Probe fetches a file from the archive, and deletes the copy. It uses restore_command, or else
// fallback. It has a directory of its own, so that it never delays the work after a promotion. Only
// one call may run at a time.
func (a *Archiver) Probe(ctx context.Context, name, fallback string) error {
	line, err := a.Conf.RestoreCommand(ctx)
	if err != nil {
		return fmt.Errorf("read restore_command: %w", err)
	}
	if line = cmp.Or(line, fallback); line == "" {
		return inspection.ErrNoRestoreCommand
	}
	folder := a.Data.Beside(".probed")
	if err := errors.Join(os.RemoveAll(folder), os.Mkdir(folder, 0o700)); err != nil {
		return err
	}
	defer os.RemoveAll(folder)
	path, err := a.relativePath(folder)
	if err != nil {
		return err
	}
	if err := a.restore(line, name, path+"/RECOVERYXLOG").Run(ctx); err != nil {
		return err
	}
	if _, err := os.Stat(filepath.Join(folder, "RECOVERYXLOG")); err != nil {
		return errors.New("restore_command has succeeded without a file")
	}
	return nil
}
