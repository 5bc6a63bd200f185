package archive

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/proc"
	"github.com/tanist-ha/tanist/postgres/instance/internal/program"
)

// A primary that was stopped while its archiver was behind leaves files of its log that nobody has but itself. As a standby it does not archive them
// (archive_mode=on), and removes them; a rewind or a clone throws them away. So they are archived before.

// archivePause bounds the pause between two attempts at an archive that does not take a file.
const archivePause = 10 * time.Second

// Archive carries out TaskArchive. It archives the files that a leader with lineage l can use, or all files if l is nil.
func (a *Archiver) Archive(ctx context.Context, l *postgres.Lineage, phase func(postgres.Phase)) error {
	control, err := a.Server.AtRest(ctx)
	if err != nil {
		return err
	}
	files := a.Data.Unarchived()
	if l != nil {
		files = slices.DeleteFunc(files, func(name string) bool { return !l.Holds(name, control.WALSegmentSize) })
	}
	if len(files) == 0 {
		return nil
	}
	span := fmt.Sprintf("%d WAL files, from %s to %s", len(files), files[0], files[len(files)-1])
	if err := a.Conf.WriteRole(nil); err != nil { // what was set while the server was down counts
		return err
	}
	line, err := a.archiveCommand(ctx)
	if err == nil && line == "" {
		return nil // archiving is off
	}
	if err == nil {
		a.Log.Info("archiving the WAL that the stopped server left unarchived", "files", len(files), "first", files[0], "last", files[len(files)-1])
		err = a.archiveAll(ctx, line, files, phase)
	}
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

// archiveCommand is the command that the server would archive with; "": archiving is off.
func (a *Archiver) archiveCommand(ctx context.Context) (string, error) {
	mode, err := a.Conf.AskSetting(ctx, "archive_mode")
	if err != nil || mode == "off" {
		return "", err
	}
	if a.Data.Major >= 15 {
		library, err := a.Conf.AskSetting(ctx, "archive_library")
		if err != nil {
			return "", err
		}
		if library != "" {
			return "", fmt.Errorf("archive_library %q works in a running server only", library)
		}
	}
	line, err := a.Conf.AskSetting(ctx, "archive_command")
	if err == nil && line == "" {
		err = errors.New("archive_command is empty")
	}
	return line, err
}

// archiveAll hands files to the archive, one after the other. One that is not taken is tried again until ctx ends.
func (a *Archiver) archiveAll(ctx context.Context, line string, files []string, phase func(postgres.Phase)) error {
	said := ""
	say := func(text string) {
		if text != said {
			said = text
			phase(postgres.Phase{Name: postgres.PhaseProgress, Text: text})
		}
	}
	say(fmt.Sprintf("%d WAL files, starting at %s", len(files), files[0]))
	for _, name := range files {
		again := proc.Pace{Next: time.Second, Limit: archivePause}
		for {
			err := a.archiveOne(ctx, line, name)
			if err == nil {
				break
			}
			say(fmt.Sprintf("%s is not archived: %v", name, err))
			if !again.Wait(ctx, nil) {
				return fmt.Errorf("%w; %s is not archived: %w", context.Cause(ctx), name, err)
			}
		}
	}
	return nil
}

// endPatience bounds how long a start waits for ArchiveEnd.
const endPatience = time.Minute

// ArchiveEnd archives the file with the shutdown checkpoint of c, which PostgreSQL never does as the file is not full. The server must run
// as a standby by now: then it writes no more on that timeline. Files that its archiver left go first: a standby would never archive them.
func (a *Archiver) ArchiveEnd(ctx context.Context, c *postgres.Control) error {
	if c.State != postgres.ControlShutDown {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, endPatience)
	defer cancel()
	line, err := a.archiveCommand(ctx)
	if err != nil || line == "" {
		return err
	}
	name, err := postgres.WALFileName(c.Timeline, c.Checkpoint, c.WALSegmentSize)
	if err != nil {
		return err
	}
	return a.archiveAll(ctx, line, append(a.Data.Unarchived(), name), func(p postgres.Phase) {
		a.Log.Info("archiving the end of the WAL", "progress", p.Text)
	})
}

// archiveOne runs archive_command as the archiver does (PostgreSQL documentation, "Setting Up WAL Archiving"), and marks the file as done.
func (a *Archiver) archiveOne(ctx context.Context, line, name string) error {
	text := strings.NewReplacer("%%", "%", "%p", "pg_wal/"+name, "%f", name).Replace(line)
	c := program.Command{Path: "/bin/sh", Args: []string{"-c", text}, Env: program.Environment(), Dir: a.Data.Path}
	if err := c.Run(ctx); err != nil {
		return fmt.Errorf("archive_command: %w", err)
	}
	status := filepath.Join(a.Data.Path, "pg_wal", "archive_status", name)
	if err := os.Rename(status+".ready", status+".done"); !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return nil // a file that is not full has no status
}
