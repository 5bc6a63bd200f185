package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/datadir"
	"github.com/tanist-ha/tanist/postgres/instance/internal/proc"
)

const (
	// slowFileThreshold is how long one file may take before it is reported, as on a primary.
	slowFileThreshold = time.Minute
	// commandTimeout is when archive_command is ended and run again.
	commandTimeout = 5 * time.Minute
	// CommandGrace is given to a running archive_command before it is ended: it may leave half a
	// file in the archive.
	CommandGrace = 3 * time.Second
)

// backlog is the state of the background archiving.
type backlog struct {
	folderMu sync.Mutex // held while the folder is filled, listed or removed

	mu       sync.Mutex // guards what follows; never held during I/O, as observations need it
	folder   string
	waiting  []string
	since    time.Time // when the first of them became the first
	failed   bool      // the last attempt has failed
	running  bool      // a goroutine works on them
	isPaused bool      // the goroutine must wait: the files are being archived from pg_wal
}

// Backlog describes the files that are kept aside ("" if none) and returns any health problem.
func (a *Archiver) Backlog() (string, []postgres.Ailment) {
	b := &a.backlog
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.waiting) == 0 {
		return "", nil
	}
	text := fmt.Sprintf("%s, wait in %s, and the agent keeps trying", describeFiles(b.waiting), b.folder)
	if !b.failed && time.Since(b.since) < slowFileThreshold {
		return text, nil
	}
	return text, []postgres.Ailment{{Kind: postgres.ArchiveBacklog,
		Cause: "archive_command fails or hangs with WAL of a former primary"}}
}

// Resume looks for files that are kept aside, also by an earlier agent, and has them archived. That
// begins when the settings are known.
func (a *Archiver) Resume() {
	b := &a.backlog
	b.folderMu.Lock()
	defer b.folderMu.Unlock()
	_, files := a.listBacklog()
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(files) > 0 && !b.running && a.Conf.Changes() > 0 {
		b.running = true
		a.Life.Go(a.drainBacklog)
	}
}

// listBacklog reads the folder, and notes what waits there. backlog.folderMu is held.
func (a *Archiver) listBacklog() (folder string, files []string) {
	b := &a.backlog
	if folder = cmp.Or(a.asideFolder(), b.folder); folder != "" { // the last one, during a clone
		files = datadir.ReadyFiles(folder)
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(files) == 0 || len(b.waiting) == 0 || files[0] != b.waiting[0] {
		b.since, b.failed = time.Now(), false
	}
	b.folder, b.waiting = folder, files
	return folder, files
}

// nextBacklogFile is the first file after the one that failed last, or else the first of all: a
// file that the archive keeps refusing must not block the others. Without one the folder is
// removed, and the work ends.
func (a *Archiver) nextBacklogFile(failed string) (folder, name string, held bool) {
	b := &a.backlog
	b.folderMu.Lock()
	defer b.folderMu.Unlock()
	folder, files := a.listBacklog()
	if len(files) == 0 { // each removal fails, as it should, if anything is left
		for _, empty := range []string{filepath.Join(folder, "archive_status"), folder, filepath.Dir(folder)} {
			_ = os.Remove(empty)
		}
	} else {
		name = files[(slices.Index(files, failed)+1)%len(files)]
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.running = name != ""
	return folder, name, b.isPaused
}

// drainBacklog archives the files one after the other, until none is left or the agent ends.
func (a *Archiver) drainBacklog(ctx context.Context) {
	first := proc.Backoff{Next: time.Second, Limit: maxRetryInterval}
	for backoff, failed := first, ""; ctx.Err() == nil; {
		folder, name, held := a.nextBacklogFile(failed)
		if name == "" {
			a.Log.Info("all WAL that was kept aside is archived")
			return
		}
		if state, _ := a.Data.Condition(); !held && state == postgres.DataDirReady {
			err := a.archiveKept(ctx, folder, name)
			if err == nil {
				backoff = first
				continue
			}
			if failed = name; ctx.Err() == nil && a.backlog.recordFailure() {
				a.Log.Warn("WAL that was kept aside is not archived yet "+
					"(hint: repair the archive, and keep the folder)",
					"file", name, "folder", folder, "error", err)
			}
		}
		backoff.Wait(ctx, nil)
	}
}

// recordFailure notes a failure, and reports whether it is the first one with this file.
func (b *backlog) recordFailure() (first bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	first, b.failed = !b.failed, true
	return first
}

func (b *backlog) setPaused(on bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.isPaused = on
}

// archiveKept archives one file of the folder with the current archive_command.
func (a *Archiver) archiveKept(agent context.Context, folder, name string) error {
	line, err := a.archiveCommand(agent)
	if err != nil {
		return err
	}
	if line == "" {
		return errors.New("archive_mode is off: delete the folder if no archive needs these files")
	}
	path, err := a.relativePath(folder)
	if err != nil {
		return err
	}
	hung := fmt.Errorf("it takes over %s", commandTimeout)
	ctx, cancel := context.WithTimeoutCause(context.WithoutCancel(agent), commandTimeout, hung)
	defer cancel()
	defer context.AfterFunc(agent, func() { time.AfterFunc(CommandGrace, cancel) })()
	if err := a.runCommand(ctx, line, path, name); err != nil {
		return err
	}
	return a.finishFile(name)
}
