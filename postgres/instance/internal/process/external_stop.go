package process

import (
	"context"
	"io"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/postgres"
)

// StoppedOutside reports whether the last postmaster was shut down by something other than the
// agent. Call it when none runs: an observation may notice that before Exits reports it.
func (k *Supervisor) StoppedOutside(ctx context.Context) bool {
	r := k.Last()
	if r == nil || r.Alive() && r.handle.Alive() {
		return false
	}
	select {
	case <-r.exitClassified:
		return r.stoppedOutside
	case <-ctx.Done():
		return false
	}
}

// endedOutside reports whether r shut down cleanly without a request from the agent. The exit
// status of an adopted server is unknown, so its pidFile (which may be nil) or pg_control decides.
func (k *Supervisor) endedOutside(ctx context.Context, r *Run, pidFile *os.File) bool {
	if status := r.ExitStatus(); r.stopRequested.Load() || status != "" {
		return !r.stopRequested.Load() && status == "exit status 0"
	}
	if pidFile != nil && shutDownOnRequest(pidFile) {
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	c, err := k.Data.ReadControl(ctx)
	return err == nil && (c.State == postgres.ControlShutDown || c.State == postgres.ControlShutDownInRecovery)
}

// shutDownOnRequest reads the postmaster.pid that was opened while the server ran. After an
// immediate shutdown pg_control looks as after a crash. But only a postmaster that is asked to stop
// writes "stopping" into this file, and only one that exits by itself removes it.
func shutDownOnRequest(pidFile *os.File) bool {
	var info unix.Stat_t
	if unix.Fstat(int(pidFile.Fd()), &info) != nil || info.Nlink > 0 {
		return false
	}
	raw, err := io.ReadAll(pidFile)
	if err != nil {
		return false
	}
	f, err := parsePidFile(string(raw))
	return err == nil && f.Status == StatusStopping
}
