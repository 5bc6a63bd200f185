package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/datadir"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
	"github.com/tanist-ha/tanist/postgres/instance/internal/proc"
	"github.com/tanist-ha/tanist/postgres/instance/internal/program"
)

// A primary that was stopped while its archiver lagged holds WAL files that exist nowhere else. As
// a standby it removes them without archiving (archive_mode=on), and a rewind or a clone discards
// them. So they are archived first.

// maxRetryInterval limits the backoff between attempts to archive a file.
const maxRetryInterval = 10 * time.Second

// fileReportInterval is the time between two figures while files are copied or archived.
const fileReportInterval = 3 * time.Second

// Archive carries out TaskArchive, for the files that a leader with t.Lineage can use; for all if
// that is nil.
func (a *Archiver) Archive(ctx context.Context, t postgres.Task, phase func(postgres.Phase)) error {
	control, err := a.Server.PrepareOffline(ctx)
	if err != nil {
		return err
	}
	unarchived, err := a.unarchived()
	if err != nil {
		return err
	}
	var files, abandoned []string
	for _, name := range unarchived {
		if t.Lineage == nil || t.Lineage.Holds(name, control.WALSegmentSize) {
			files = append(files, name)
		} else {
			abandoned = append(abandoned, name)
		}
	}
	if len(files) == 0 {
		return nil
	}
	line, err := a.updatedArchiveCommand(ctx)
	if err != nil || line == "" {
		return a.report(ctx, files, err)
	}
	if t.KeepAside {
		report := func(text string) { phase(postgres.Phase{Name: postgres.PhaseProgress, Text: text}) }
		report("finding the WAL that a start or a rewind still needs")
		unneeded := a.unneeded(ctx, control, t.Lineage, files)
		defer a.removeUnneeded(unneeded)
		kept, why := a.keepAside(ctx, line, files, unneeded, report)
		if err := a.passToBackground(kept); err != nil {
			return a.report(ctx, files, err)
		}
		if why == nil {
			a.Log.Info("unarchived WAL is kept aside, and archived in the background",
				"files", describeFiles(files), "folder", a.asideFolder())
			return nil
		}
		a.Log.Info("unarchived WAL cannot be kept aside: the rejoin waits for the archive", "reason", why)
		if files = without(files, kept); len(files) == 0 {
			return nil
		}
	}
	for _, name := range abandoned { // an asynchronous archiver takes all that is marked
		if err := os.Remove(statusPath(a.walFolder(), name) + ".ready"); err != nil {
			return a.report(ctx, files, err)
		}
	}
	a.Log.Info("archiving the WAL that the stopped server left unarchived", "files", describeFiles(files))
	return a.report(ctx, files, a.archiveAll(ctx, line, files, phase))
}

func (a *Archiver) walFolder() string { return filepath.Join(a.Data.Path, "pg_wal") }

// statusPath is the path of the status file of a WAL file in folder, without its ending.
func statusPath(folder, name string) string { return filepath.Join(folder, "archive_status", name) }

// unarchived lists the files of pg_wal that wait for the archive. A crash can leave a mark without
// its file.
func (a *Archiver) unarchived() ([]string, error) {
	marked, err := datadir.ReadyFiles(a.walFolder())
	return slices.DeleteFunc(marked, func(name string) bool {
		_, err := os.Stat(filepath.Join(a.walFolder(), name))
		return errors.Is(err, os.ErrNotExist)
	}), err
}

func describeFiles(files []string) string {
	return fmt.Sprintf("%d WAL files, from %s to %s", len(files), files[0], files[len(files)-1])
}

// report logs and wraps the error, if any, with which the archiving of files has ended.
func (a *Archiver) report(ctx context.Context, files []string, err error) error {
	span := describeFiles(files)
	if err != nil && ctx.Err() != nil {
		a.Log.Warn("WAL files are not in the archive yet", "files", len(a.Data.Unarchived()), "of", span, "error", err)
		return fmt.Errorf("%s: %w (hint: take a new base backup if this member has rejoined)", span, err)
	}
	if err != nil {
		missing := len(a.Data.Unarchived())
		a.Log.Error("WAL files are not in the archive: point-in-time recovery past them needs a new base backup",
			"files", missing, "of", span, "error", err)
		return fmt.Errorf("%s: %w (hint: take a new base backup)", span, err)
	}
	return nil
}

// TakeOverCrashed prepares to archive the WAL of a crashed primary, which ends at end. It fails if
// archiving is on, and only a running server can do it.
//
// A server that dies during a switch of segments leaves the completed one without a status. A
// standby that fetches it takes it for archived, and no recovery as a primary will mark it.
func (a *Archiver) TakeOverCrashed(ctx context.Context, end postgres.Position) error {
	if line, err := a.archiveCommand(ctx); err != nil || line == "" {
		return err
	}
	c, err := a.Data.ReadControl(ctx)
	if err != nil || end.LSN%postgres.LSN(c.WALSegmentSize) != 0 {
		return err
	}
	name, err := postgres.WALFileName(end.Timeline, end.LSN-1, c.WALSegmentSize)
	if err != nil || a.hasStatus(name) {
		return err
	}
	return disk.Write(statusPath(a.walFolder(), name)+".ready", nil, a.Data.FileMode())
}

// updatedArchiveCommand first applies the settings that have changed while the server was down. If
// that fails, as on a full disk, the files will do as long as they have the right command.
func (a *Archiver) updatedArchiveCommand(ctx context.Context) (string, error) {
	errWrite := a.Conf.WriteRole(nil)
	line, err := a.archiveCommand(ctx)
	if errWrite == nil {
		return line, err
	}
	s, _ := a.Conf.Current()
	if line == "" || line != cmp.Or(s.Parameter(postgres.RolePrimary, "archive_command"), line) {
		return "", errors.Join(errWrite, err)
	}
	a.Log.Warn("archiving with configuration files that could not be updated", "error", errWrite)
	return line, err
}

// archiveCommand returns the server's archive_command, or "" if archiving is off.
func (a *Archiver) archiveCommand(ctx context.Context) (string, error) {
	mode, err := a.Conf.QueryPrimarySetting(ctx, "archive_mode")
	if err != nil || mode == "off" {
		return "", err
	}
	if a.Data.Major() >= 15 {
		library, err := a.Conf.QueryPrimarySetting(ctx, "archive_library")
		if err != nil {
			return "", err
		}
		if library != "" {
			return "", fmt.Errorf("archive_library %q works in a running server only", library)
		}
	}
	line, err := a.Conf.QueryPrimarySetting(ctx, "archive_command")
	if err == nil && line == "" {
		err = errors.New("archive_command is empty")
	}
	return line, err
}

// archiveAll archives files in order. It retries a failed file until ctx ends.
func (a *Archiver) archiveAll(ctx context.Context, line string, files []string, phase func(postgres.Phase)) error {
	lastText := ""
	report := func(text string) {
		if text != lastText {
			lastText = text
			phase(postgres.Phase{Name: postgres.PhaseProgress, Text: text})
		}
	}
	var reported time.Time
	for i, name := range files {
		if time.Since(reported) >= fileReportInterval {
			reported = time.Now()
			report(fmt.Sprintf("%d WAL files, starting at %s", len(files)-i, name))
		}
		backoff := proc.Backoff{Next: time.Second, Limit: maxRetryInterval}
		for {
			err := a.archiveOne(ctx, line, name)
			if err == nil {
				break
			}
			report(fmt.Sprintf("%s is not archived: %v", name, err))
			if !backoff.Wait(ctx, nil) {
				return fmt.Errorf("%w; %s is not archived: %w", context.Cause(ctx), name, err)
			}
		}
	}
	return nil
}

// archiveOne archives a file of pg_wal, unless the server has done so meanwhile.
func (a *Archiver) archiveOne(ctx context.Context, line, name string) error {
	if !disk.SurelyExists(statusPath(a.walFolder(), name) + ".done") {
		if err := a.runCommand(ctx, line, "pg_wal", name); err != nil {
			return err
		}
	}
	return a.finishFile(name)
}

// besideServer is in the environment of the archive commands that the agent runs while the server
// may run its own. In asynchronous mode pgBackRest has one lock and one spool directory for both,
// so they would wait for each other until they time out. The variable overrides its configuration
// file.
const besideServer = "PGBACKREST_ARCHIVE_ASYNC=n"

// shell prepares a command line as the server runs it, with more environment variables.
func (a *Archiver) shell(text string, env ...string) program.Command {
	return program.Command{
		Path: "/bin/sh", Args: []string{"-c", text}, Env: program.Environment(env...), Dir: a.Data.Path,
	}
}

// runCommand runs archive_command as the archiver does (PostgreSQL documentation, "Setting Up WAL
// Archiving"). folder is relative to the data directory.
func (a *Archiver) runCommand(ctx context.Context, line, folder, name string, env ...string) error {
	text := strings.NewReplacer("%%", "%", "%p", folder+"/"+name, "%f", name).Replace(line)
	err := a.shell(text, env...).Run(ctx)
	if err == nil {
		return nil
	}
	// The former and the new leader may both archive a file, and many commands refuse the second.
	if a.hasCopy(ctx, filepath.Join(a.Data.Real(), folder, name)) {
		a.Log.Warn("archive_command fails with a file that the archive has already: it counts as archived "+
			"(hint: if the command also writes to a second place, look there)", "file", name, "error", err)
		return nil
	}
	return fmt.Errorf("archive_command: %w", err)
}

// finishFile marks a file as done in pg_wal, and deletes the copy that was kept aside, if any.
func (a *Archiver) finishFile(name string) error {
	a.backlog.folderMu.Lock()
	defer a.backlog.folderMu.Unlock()
	if err := a.markDone(name); err != nil {
		return err
	}
	folder := cmp.Or(a.asideFolder(), a.backlog.folder)
	if folder == "" || !disk.SurelyExists(statusPath(folder, name)+".ready") {
		return nil
	}
	if err := os.Remove(statusPath(folder, name) + ".ready"); err != nil {
		return err
	}
	a.backlog.forget(name)
	return errors.Join(disk.SyncFolder(filepath.Join(folder, "archive_status")), os.Remove(filepath.Join(folder, name)))
}

// markDone tells PostgreSQL that a file of pg_wal no longer waits for the archive.
func (a *Archiver) markDone(name string) error {
	s := statusPath(a.walFolder(), name)
	_, err := os.Lstat(filepath.Join(a.walFolder(), name))
	if errors.Is(err, os.ErrNotExist) { // PostgreSQL removes a mark only together with its file
		err = os.Remove(s + ".ready")
	} else {
		err = os.Rename(s+".ready", s+".done")
	}
	if !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return nil
}
