package archive

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/tanist-ha/tanist/postgres/instance/internal/conf"
)

// Lacks runs the restore_command line as a standby would, and reports whether it says that the file
// is missing. A status above 125 or a signal is no such answer. Calls may run at the same time, and
// beside the server's. The caller creates conf.AheadFolder, and removes it.
func (a *Archiver) Lacks(ctx context.Context, line, name string) (bool, error) {
	folder := filepath.Join(conf.AheadFolder, name) // tools put more files next to %p
	if err := os.Mkdir(a.Data.Under(folder), 0o700); err != nil {
		return false, err
	}
	path := folder + "/RECOVERYXLOG"
	if strings.HasSuffix(name, ".history") {
		path = folder + "/RECOVERYHISTORY"
	}
	err := a.restore(line, name, path).Run(ctx)
	if exit := (*exec.ExitError)(nil); errors.As(err, &exit) && exit.Exited() && exit.ExitCode() <= 125 {
		return true, nil
	}
	if err != nil {
		return false, fmt.Errorf("restore_command: %w", err)
	}
	return false, nil
}
