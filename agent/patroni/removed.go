package patroni

import (
	"context"
	"os"
	"path/filepath"
	"strings"
)

// checkNotRemoved refuses to start a member that was removed from the embedded etcd. It would use
// the store through the others, and could lead, or take its name from its replacement. A server
// that runs needs its agent at once, so then only the log tells.
func (a *Agent) checkNotRemoved(ctx context.Context) error {
	if hasPostmaster(a.cfg.PostgreSQL.DataDir) {
		return nil
	}
	return a.embeddedEtcd.CheckNotRemoved(ctx)
}

// hasPostmaster reports whether the process in postmaster.pid works in dataDir. The file alone
// proves nothing, as it outlasts a crash of the machine.
func hasPostmaster(dataDir string) bool {
	raw, err := os.ReadFile(filepath.Join(dataDir, "postmaster.pid"))
	if err != nil {
		return false
	}
	pid, _, _ := strings.Cut(string(raw), "\n")
	cwd, cwdErr := os.Stat(filepath.Join("/proc", pid, "cwd"))
	dir, dirErr := os.Stat(dataDir)
	return cwdErr == nil && dirErr == nil && os.SameFile(cwd, dir)
}
