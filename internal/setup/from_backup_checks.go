package setup

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/tanist-ha/tanist/config"
	"github.com/tanist-ha/tanist/internal/backup/pgbackrest"
	"github.com/tanist-ha/tanist/internal/config/document"
	"github.com/tanist-ha/tanist/internal/restore"
	"github.com/tanist-ha/tanist/operate"
	"github.com/tanist-ha/tanist/postgres"
)

// A restore may take hours, so each refusal comes as early as its cause can be known.

// checkFound refuses what the repository's listing shows.
func (r *rebuilder) checkFound(found pgbackrest.Survey) error {
	switch t := r.target(); {
	case t.LSN != 0 && t.LSN >= found.End.LSN && !found.IsEndGuessed:
		return refuse("give an earlier target, or leave out --to", "the target %s cannot be reached: %s", t.LSN,
			strings.Join(append(slices.Clone(found.Warnings), "the WAL ends at "+found.End.LSN.String()), "; "))
	case t.IsSet() || r.Confirm != nil:
	case found.Gap != "" || !r.Copy && len(found.Warnings) > 0:
		return refuse("correct that, or leave out --force and confirm these data",
			"newer commits may have been archived: %s", strings.Join(found.Warnings, "; "))
	}
	return nil
}

// checkResumable refuses a repeated command after the member's files were deleted. Its etcd would
// wait for ever for the other members.
func (r *rebuilder) checkResumable(cfg *config.Config) error {
	dir := cfg.EmbedEtcd.DataDir
	entries, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) { // the agent reports that
		return nil
	}
	if slices.ContainsFunc(entries, isBootstrapPermission) || !isAbsent(filepath.Join(dir, "member")) {
		return nil
	}
	if volume := r.MissingVolume(dir); volume != "" {
		return refuse("mount it, and repeat the command", "the volume %s of %s is not mounted", volume, dir)
	}
	return refuse(r.startOverHint(cfg)+unlessOthersRun,
		"%s is left from an earlier run, whose etcd no longer has its data in %s", r.File, dir)
}

func isAbsent(path string) bool {
	_, err := os.Lstat(path)
	return errors.Is(err, fs.ErrNotExist)
}

const unlessOthersRun = "; but if other hosts still have the cluster's data, only start all agents"

func (r *rebuilder) startOverHint(cfg *config.Config) string {
	purpose := "to start over"
	if r.Copy {
		purpose = "to refresh the copy"
	}
	return fmt.Sprintf("%s, stop the agent on all of its hosts, delete or move away %s, %s and %[3]s.* on each, and "+
		"repeat the command", purpose, r.File, filepath.Clean(cfg.PostgreSQL.DataDir))
}

func (r *rebuilder) ask(ctx context.Context, cfg *config.Config, data operate.RestoredCopy, settings []byte) error {
	switch {
	case r.Confirm != nil:
		if err := r.Confirm(data, settings); err != nil {
			return err
		}
		return r.checkArchiveUnchanged(ctx, cfg)
	case r.target().IsSet() && len(data.Warnings) > 0:
		return refuse("choose another target, or leave out --force and confirm this one", "the data are incomplete")
	}
	return nil
}

// longestQuiet is how long the archive is watched for a cluster with a longer archive_timeout.
const longestQuiet, quietMargin = 5 * time.Minute, 5 * time.Second

// watchArchive ends a long restore as soon as the former cluster turns out to be alive. Other
// errors are left to the check before the question.
func (r *rebuilder) watchArchive(ctx context.Context, cfg *config.Config, end context.CancelCauseFunc) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var watching sync.WaitGroup
	watching.Go(func() {
		for _, interval := range []time.Duration{time.Minute + quietMargin, longestQuiet - time.Minute} {
			select {
			case <-ctx.Done():
				return
			case <-time.After(interval):
			}
			if alive, ok := errors.AsType[*stillArchivingError](r.checkArchiveUnchanged(ctx, cfg)); ok {
				end(alive)
			}
		}
	})
	return func() {
		cancel()
		watching.Wait()
	}
}

// awaitQuietArchive lets archive_timeout pass since the last segment. A restore can be faster than
// a living cluster archives. Reused data take no time at all, so all of that time is awaited.
func (r *rebuilder) awaitQuietArchive(ctx context.Context, cfg *config.Config, settings []byte, isReused bool) error {
	seconds, _ := postgres.ParseInt(document.ClusterParameters(settings, "parameters")["archive_timeout"], "s")
	interval := min(time.Duration(seconds)*time.Second, longestQuiet) + quietMargin
	left, reason := interval-max(time.Since(r.found.LastWrite), 0), "because it was written a moment ago"
	if isReused {
		left, reason = interval, "to see whether the former cluster is still running"
	}
	if left > 0 && !r.Copy {
		r.printf("  watching the archive for %v, %s", left.Round(time.Second), reason)
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(left):
		}
	}
	return r.checkArchiveUnchanged(ctx, cfg)
}

type stillArchivingError struct{ pgbackrest.Activity }

func (e *stillArchivingError) Error() string {
	return fmt.Sprintf("the former cluster is still archiving: %s arrived at %s", e.LastSegment,
		restore.FormatTime(e.LastWrite))
}

// Hint implements hinted.Error.
func (*stillArchivingError) Hint() string {
	return "a second cluster would cause split brain: find that server, which may also be another host that has run " +
		"this command, and switch it off; for a staging cluster, use --copy-of"
}

func (r *rebuilder) checkArchiveUnchanged(ctx context.Context, cfg *config.Config) error {
	if r.Copy {
		return nil
	}
	now, problems, err := r.stanza(cfg).Activity(ctx, r.found.SystemID)
	switch {
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case err != nil:
	case now.LastSegment == r.found.LastSegment && now.Highest == r.found.Highest:
		return nil
	case len(problems) > 0 && !now.LastWrite.After(r.found.LastWrite):
		err = errors.New(strings.Join(problems, "; "))
	default:
		return &stillArchivingError{now}
	}
	return &restore.PostponedError{Err: fmt.Errorf("read the backup repository: %w", err)}
}
