package process

import (
	"errors"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
	"github.com/tanist-ha/tanist/postgres/instance/internal/proc"
	"github.com/tanist-ha/tanist/postgres/instance/internal/program"
)

// PostgreSQL has a lock file next to each socket, and refuses to start while any process has the
// pid in it. After a server was killed, that may be a zombie that its parent has not reaped
// (process 1 of a container may never do so), or another program that reused the pid. A power loss
// leaves the file empty. So locks that are provably stale are removed before a start.

// makeSocketFolders creates those that are missing, as a folder below /run is after a reboot.
func (k *Supervisor) makeSocketFolders(locks []string) {
	for _, lock := range locks {
		disk.MakeMissing(filepath.Dir(lock), 0o755, k.Log)
	}
}

// dropStaleLocks removes the locks that a dead server left. Unclear cases are left to PostgreSQL.
func (k *Supervisor) dropStaleLocks(locks []string) {
	for _, lock := range locks {
		why := k.staleLock(lock)
		if why == "" {
			continue
		}
		if err := os.Remove(lock); err != nil {
			k.Log.Warn("a stale lock could not be removed", "error", err)
			continue
		}
		k.Log.Info("removed a stale lock", "file", lock, "why", why)
	}
}

// emptyLockAge is how long a server may take between making its lock file and writing into it.
// A file from further in the future was made before the clock was set back.
const emptyLockAge = time.Second

// staleLock says why no server is behind a lock file, "" if one may be. No server runs on our own
// data directory.
func (k *Supervisor) staleLock(lock string) string {
	raw, err := os.ReadFile(lock)
	if err != nil || !hasNoListener(strings.TrimSuffix(lock, ".lock")) {
		return ""
	}
	f, err := parsePidFile(string(raw))
	if err != nil {
		if info, err := os.Stat(lock); err != nil || time.Since(info.ModTime()).Abs() < emptyLockAge {
			return ""
		}
		return "it names no process, and nothing listens on the socket"
	}
	p, err := proc.Read(f.pid)
	if err != nil {
		return "" // no process has the pid, as PostgreSQL will see
	}
	if p.Zombie() {
		return "process " + strconv.Itoa(f.pid) + " has ended, and its parent does not reap it"
	}
	name := filepath.Base(proc.Executable(f.pid))
	if (name == "postgres" || name == k.Data.Programs.Name(program.Postgres)) && !k.IsServerProcess(f.pid) {
		return "" // another server, which may be about to listen
	}
	return "process " + strconv.Itoa(f.pid) + " is another program by now"
}

// hasNoListener reports whether a socket is known to have no server, in this container or in
// another that shares the folder.
func hasNoListener(socket string) bool {
	conn, err := net.DialTimeout("unix", socket, time.Second)
	if err == nil {
		_ = conn.Close()
		return false
	}
	return errors.Is(err, unix.ECONNREFUSED) || errors.Is(err, fs.ErrNotExist)
}
