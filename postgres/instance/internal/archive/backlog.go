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
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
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
	// commandLifetime is how long the background goes on with an archive_command that works. It may
	// be changed in a file that the agent does not write, and asking for it starts three programs.
	commandLifetime = 10 * time.Second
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
		marked, err := datadir.ReadyFiles(folder)
		if err != nil {
			a.Log.Warn("the WAL that was kept aside cannot be listed", "error", err)
			marked = slices.Clone(b.waiting) // they are not archived yet
		}
		files = a.withoutEmptyMarks(folder, marked)
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(files) == 0 || len(b.waiting) == 0 || files[0] != b.waiting[0] {
		b.since, b.failed = time.Now(), false
	}
	b.folder, b.waiting = folder, files
	return folder, files
}

// withoutEmptyMarks removes the marks that have no file, and returns the other files.
// backlog.folderMu is held.
func (a *Archiver) withoutEmptyMarks(folder string, files []string) []string {
	var lost []string
	files = slices.DeleteFunc(files, func(name string) bool {
		_, err := os.Lstat(filepath.Join(folder, name))
		if !errors.Is(err, os.ErrNotExist) || os.Remove(statusPath(folder, name)+".ready") != nil {
			return false
		}
		if !disk.SurelyExists(filepath.Join(a.walFolder(), name)) { // else its move was interrupted
			lost = append(lost, name)
		}
		return true
	})
	if len(lost) > 0 {
		a.Log.Error("WAL that was to be kept aside is gone (hint: if it is not in the archive, take a new base backup)",
			"files", describeFiles(lost), "folder", folder)
	}
	return files
}

// forget takes a file off the list. backlog.folderMu is held.
func (b *backlog) forget(name string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	switch i := slices.Index(b.waiting, name); {
	case i == 0:
		b.waiting, b.since, b.failed = b.waiting[1:], time.Now(), false
	case i > 0:
		b.waiting = slices.Delete(b.waiting, i, i+1)
	}
}

// nextBacklogFile is the first file after the one that failed last, or else the first of all: a
// file that the archive keeps refusing must not block the others. Without one the folder is
// removed, and the work ends. While all goes well, the folder is listed only once.
func (a *Archiver) nextBacklogFile(failed string, trustsList bool) (folder, name string, held bool) {
	b := &a.backlog
	b.folderMu.Lock()
	defer b.folderMu.Unlock()
	b.mu.Lock()
	folder, files := b.folder, b.waiting
	b.mu.Unlock()
	if len(files) == 0 || !trustsList || folder != a.asideFolder() {
		folder, files = a.listBacklog()
	}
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
	var command knownCommand
	for backoff, failed := first, ""; ctx.Err() == nil; {
		folder, name, held := a.nextBacklogFile(failed, backoff == first)
		if name == "" {
			a.Log.Info("all WAL that was kept aside is archived")
			return
		}
		if state, _ := a.Data.Condition(); !held && state == postgres.DataDirReady {
			err := a.archiveKept(ctx, &command, folder, name)
			if err == nil {
				backoff = first
				continue
			}
			if failed, command = name, (knownCommand{}); ctx.Err() == nil && a.backlog.recordFailure() {
				a.Log.Warn("WAL that was kept aside is not archived yet (hint: repair the archive, and keep the "+
					"directory)",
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

// knownCommand is the archive_command as it was last asked for.
type knownCommand struct {
	line     string
	at       time.Time
	settings uint64 // conf.Files.Changes at that time
}

// archiveKept archives one file of the folder with the current archive_command.
func (a *Archiver) archiveKept(agent context.Context, command *knownCommand, folder, name string) error {
	if settings := a.Conf.Changes(); settings != command.settings || time.Since(command.at) > commandLifetime {
		line, err := a.archiveCommand(agent)
		if err != nil {
			return err
		}
		*command = knownCommand{line, time.Now(), settings}
	}
	if command.line == "" {
		return errors.New("archive_mode is off: delete the directory if no archive needs these files")
	}
	path, err := a.relativePath(folder)
	if err != nil {
		return err
	}
	hung := fmt.Errorf("it takes over %s", commandTimeout)
	ctx, cancel := context.WithTimeoutCause(context.WithoutCancel(agent), commandTimeout, hung)
	defer cancel()
	defer context.AfterFunc(agent, func() { time.AfterFunc(CommandGrace, cancel) })()
	if err := a.runCommand(ctx, command.line, path, name, besideServer); err != nil {
		return err
	}
	return a.finishFile(name)
}
