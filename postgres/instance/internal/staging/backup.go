package staging

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/internal/backup"
	"github.com/tanist-ha/tanist/internal/backup/pgbackrest"
	"github.com/tanist-ha/tanist/internal/log/redact"
	"github.com/tanist-ha/tanist/internal/restore"
	"github.com/tanist-ha/tanist/internal/shellwords"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/proc"
	"github.com/tanist-ha/tanist/postgres/instance/internal/program"
)

// Backups implements backup.Service, with the tools whose backups the Stager restores.
type Backups struct{ Stager *Stager }

// backupRun is one use of the tool.
type backupRun struct {
	tool
	own     []string // the operator's own command for a backup, if there is one
	dataDir string
	out     *backupOutput
	info    pgbackrest.Info // of the last list
}

func (b Backups) newRun(settings postgres.BackupTool, command string) (r *backupRun, err error) {
	s := b.Stager
	r = &backupRun{dataDir: s.Data.Path, out: &backupOutput{log: s.Log}}
	if r.own, err = shellwords.Split(command); err != nil {
		return nil, fmt.Errorf("tanist.backups.command: %w", err)
	}
	if len(r.own) > 0 {
		if strings.Contains(r.own[0], "=") { // the error below would quote what may be a password
			return nil, errors.New("tanist.backups.command begins with a variable, and no shell runs it " +
				"(hint: put env before it)")
		}
		if _, err := exec.LookPath(r.own[0]); err != nil {
			return nil, fmt.Errorf("find tanist.backups.command: %w", err)
		}
		if settings.Name == "" || settings.Name == custom {
			return r, nil
		}
	}
	if settings.Name == custom {
		return nil, errors.New("the backup tool custom only restores (hint: set tanist.backups.command)")
	}
	r.tool, err = newTool(settings, s.Conf.Scope)
	return r, err
}

// Check implements backup.Service.
func (b Backups) Check(settings postgres.BackupTool, command string) error {
	_, err := b.newRun(settings, command)
	return err
}

// Prepare implements backup.Service.
func (b Backups) Prepare(ctx context.Context, settings postgres.BackupTool, isPrimary bool) error {
	if settings.Name != pgBackRest {
		return fmt.Errorf("postgresql.backup_tool is %q here (hint: remove it from the member's file)", settings.Name)
	}
	r, err := b.newRun(settings, "")
	if err != nil {
		return err
	}
	if isPrimary {
		return r.pgBackRest(ctx, "stanza-create")
	}
	all, err := r.list(ctx, "")
	for _, repo := range all {
		if repo.problem != "" {
			return fmt.Errorf("pgBackRest does not find the stanza that the primary has created in %s: %s "+
				"(hint: all members must use the same repository)", repo.name, repo.problem)
		}
	}
	return err
}

// Take implements backup.Service.
func (b Backups) Take(ctx context.Context, o backup.Order) (backup.Result, error) {
	r, err := b.newRun(o.Tool, o.Command)
	if err != nil {
		return backup.Result{Kept: o.Kept}, err
	}
	// Retention counts backups, so a second one for the same due time would push an older one out.
	if !o.FirstAttempt.IsZero() {
		all, _ := r.list(ctx, o.SystemID) // without a list, nothing expires
		earlier := takenSince(all, o.FirstAttempt, o.Incremental)
		if earlier.hasWAL {
			r.out.warn("an earlier attempt has completed this backup, although it failed or was interrupted")
			return r.result(ctx, all, earlier, o), nil
		}
		if !o.KeepOld && (earlier.label != "" || !allUsable(all)) {
			o.KeepOld = true
			r.out.warn("this retry was told to expire no older backup, because the failed attempt may have completed " +
				"one too; the agent's log has its error")
		}
	}
	began := time.Now()
	o.Kept, err = b.attempt(ctx, r, o)
	all, errList := r.list(ctx, o.SystemID)
	if errList != nil && err == nil {
		r.out.warn("the range of time that can be restored is unknown: " + redact.Text(errList.Error()))
	}
	return r.result(ctx, all, takenSince(all, began, o.Incremental), o), err
}

func (r *backupRun) result(ctx context.Context, all []repoListing, taken storedBackup, o backup.Order) backup.Result {
	coverage := coverageOf(all)
	if coverage != nil && coverage.Lacking != "" {
		r.out.warn(coverage.Lacking)
	}
	if coverage != nil && taken.hasWAL && r.name == pgBackRest {
		r.excludeGaps(ctx, coverage, o.SystemID)
	}
	return backup.Result{
		Label: cmp.Or(r.out.label, taken.label), Warnings: r.out.warnings, Kept: o.Kept,
		IsComplete: taken.hasWAL, Coverage: coverage,
	}
}

// attempt runs the tool once, and returns the next value of o.Kept.
func (b Backups) attempt(ctx context.Context, r *backupRun, o backup.Order) (kept []string, err error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	if o.KeepOld = o.KeepOld || b.Stager.preparesSwitch(); !o.KeepOld {
		go b.yieldToRestore(ctx, cancel)
	}
	b.Stager.recordMembers()
	r.out.progress = o.Progress
	switch {
	case r.name == barman:
		o.Kept, err = r.protectBarmanBackups(ctx, o)
	case r.name == pgBackRest && o.AfterUpgrade:
		err = r.pgBackRest(ctx, "stanza-upgrade")
	}
	if err == nil {
		err = r.backUp(ctx, o)
	}
	return o.Kept, err
}

// yieldToRestore cancels a backup that would expire older ones when it ends.
func (b Backups) yieldToRestore(ctx context.Context, cancel context.CancelCauseFunc) {
	for pause := (proc.Backoff{Next: time.Second, Limit: time.Second}); pause.Wait(ctx, nil); {
		if b.Stager.preparesSwitch() {
			cancel(backup.ErrRestoreBegun)
		}
	}
}

// preparesSwitch reports whether a restore of the cluster is making its copy here, or has made it.
func (s *Stager) preparesSwitch() bool {
	s.mu.Lock()
	isLeading := s.purpose == restore.Lead && s.status.State == restore.Working
	s.mu.Unlock()
	return isLeading || len(s.idsOf(preparedInfix)) > 0
}

func (r *backupRun) backUp(ctx context.Context, o backup.Order) error {
	kind, expire := "full", "y"
	if o.Incremental {
		kind = "incr"
	}
	if o.KeepOld {
		expire = "n"
	}
	switch {
	case len(r.own) > 0:
		return r.run(ctx, r.own, r.out.read, "BACKUP_TYPE="+kind, "BACKUP_EXPIRE="+expire)
	case r.name == barman && o.Urgent:
		return r.runTool(ctx, r.out.read, "backup", "--wait", "--immediate-checkpoint", r.server)
	case r.name == barman:
		return r.runTool(ctx, r.out.read, "backup", "--wait", r.server)
	}
	return r.pgBackRest(ctx, r.stanza().BackupArguments(pgbackrest.BackupOptions{
		Incremental: o.Incremental, StartFast: o.Urgent, KeepOld: o.KeepOld,
	})...)
}

// lockPatience outlasts an asynchronous archive-push, and a backup that is being killed.
const lockPatience = 30 * time.Second

func (r *backupRun) pgBackRest(ctx context.Context, args ...string) error {
	patience, cancel := context.WithTimeout(ctx, lockPatience)
	defer cancel()
	for pause := (proc.Backoff{Next: 200 * time.Millisecond, Limit: 3 * time.Second}); ; {
		err := r.runTool(ctx, r.out.read, args...)
		if exit, ok := errors.AsType[*exec.ExitError](err); !ok || exit.ExitCode() != pgbackrest.LockedStatus ||
			!pause.Wait(patience, nil) {
			return err
		}
	}
}

// protectBarmanBackups marks the backups that Barman's retention policy must spare, or removes
// those marks. It returns the backups that have one of ours.
func (r *backupRun) protectBarmanBackups(ctx context.Context, o backup.Order) (kept []string, err error) {
	if !o.KeepOld {
		for _, id := range o.Kept {
			if err := r.runTool(ctx, r.out.read, "keep", "--release", r.server, id); err != nil {
				r.out.warn(fmt.Sprintf("the backup %s may be kept for ever: %v", id, err))
				if !strings.Contains(err.Error(), "Unknown backup") {
					kept = append(kept, id)
				}
			}
		}
		return kept, nil
	}
	var unprotected []string
	err = r.runTool(ctx, func(line string) {
		// Barman can keep only a complete backup that is not incremental.
		if words := strings.Fields(line); len(words) > 1 && words[0] == r.server && slices.Contains(words, "Size:") &&
			!strings.Contains(line, "KEEP") && !strings.Contains(line, "WAITING") && !slices.Contains(words, "I") {
			unprotected = append(unprotected, words[1])
		}
		r.out.read(line)
	}, "list-backup", r.server)
	if err != nil || len(unprotected) == 0 {
		return o.Kept, err
	}
	kept = slices.Compact(slices.Sorted(slices.Values(slices.Concat(o.Kept, unprotected))))
	if err := o.WillKeep(ctx, kept); err != nil {
		return kept, fmt.Errorf("record which backups Barman is to keep: %w", err)
	}
	for _, id := range unprotected {
		if err := r.runTool(ctx, r.out.read, "keep", "--target", "full", r.server, id); err != nil {
			return kept, err
		}
	}
	return kept, nil
}

func (r *backupRun) runTool(ctx context.Context, line func(string), args ...string) error {
	return r.run(ctx, r.withArguments(args), line)
}

// supervise runs a command at a low priority. On SIGTERM, which the kernel also sends when the
// agent dies, it ends the whole process group, so that no part overlaps with the next backup.
const supervise = `trap 'trap "" TERM; kill -TERM 0; sleep 2; kill -KILL 0' TERM; nice "$@" & wait $!`

func (r *backupRun) run(ctx context.Context, words []string, line func(string), env ...string) error {
	r.out.last, r.out.errors = nil, nil
	err := program.Command{
		Path: "/bin/sh", Args: append([]string{"-c", supervise, "sh"}, words...), Line: line,
		Env: program.Environment(append(env, "PGDATA="+r.dataDir)...), EndWith: unix.SIGTERM, Expendable: true,
	}.Run(ctx)
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		return fmt.Errorf("%s: %w: %s", filepath.Base(words[0]), exit, cmp.Or(r.out.cause(), "no output"))
	}
	return err
}
