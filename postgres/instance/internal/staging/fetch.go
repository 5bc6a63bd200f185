package staging

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/postgres/instance/internal/proc"
	"github.com/tanist-ha/tanist/postgres/instance/internal/program"
)

// PostgreSQL takes each failure of restore_command for the end of the archive, and the tools do not
// agree on the status of a missing file: pgBackRest has 1, WAL-G 74, and cp has 1 for all errors.
// So a file counts as missing only if the archive returns another one at that time, and if the
// command fails in the same way as for a name that cannot exist.

// fetcher runs restore_command for a copy. Its methods must not run at the same time.
type fetcher struct {
	command string
	dir     string // the copy
	output  string // a file for what the command prints
	env     []string
	// missingStatus is the command's status for a missing file, or 0 if the tool is unknown.
	missingStatus int
	patience      time.Duration // with an archive that has worked before
	progress      func(string)
	warnings      *toolWarnings

	known     string   // a file that the archive has returned, or else one that it should have
	isProven  bool     // it has returned a file
	confirmed *refusal // its last answer for a file that was really missing
}

// refusal is a run of restore_command that has not delivered its file.
type refusal struct {
	name   string
	status int
	said   string
}

func (r *refusal) Error() string {
	return strings.TrimSuffix(fmt.Sprintf("restore_command does not return %s: exit status %d: %s",
		r.name, r.status, r.said), ": ")
}

// try runs the command once. path is relative to the copy. The error is usually a *refusal.
func (f *fetcher) try(ctx context.Context, name, path string) error {
	file := filepath.Join(f.dir, path)
	if err := os.RemoveAll(file); err != nil {
		return err
	}
	keepAll := strings.Repeat("0", 24)
	line := strings.NewReplacer("%%", "%", "%p", path, "%f", name, "%r", keepAll).Replace(f.command)
	// With a pipe, each run would wait for the prefetching that it has left in the background.
	const redirect = `exec /bin/sh -c "$1" >"$2" 2>&1`
	err := program.Command{
		Path: "/bin/sh", Args: []string{"-c", redirect, "sh", line, f.output}, Env: f.env, Dir: f.dir,
		EndWith: unix.SIGTERM, Expendable: true,
	}.Run(ctx)
	said, _ := endOfFile(f.output)
	for line := range strings.Lines(string(said)) {
		f.warnings.read("restore_command", line)
	}
	if info, errStat := os.Stat(file); err == nil && errStat == nil && info.Size() > 0 {
		f.known, f.isProven = name, true
		return nil
	}
	r := &refusal{name: name, said: program.LastOf(said)}
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		r.status, err = exit.ExitCode(), nil
	}
	return cmp.Or(err, os.RemoveAll(file), error(r))
}

// fetch gets a file, and retries while the archive fails. If the archive does not have the file,
// missing is its answer.
func (f *fetcher) fetch(ctx context.Context, name, path string) (missing *refusal, err error) {
	began, patience := time.Now(), f.patience
	if !f.isProven { // the command is probably wrong
		patience /= 10
	}
	var failure error
	for pause := (proc.Backoff{Next: 100 * time.Millisecond, Limit: 5 * time.Second}); ; {
		if missing, err = f.ask(ctx, name, path); err == nil {
			break
		}
		if failure = err; time.Since(began) >= patience || ctx.Err() != nil {
			return nil, cmp.Or(context.Cause(ctx), fmt.Errorf("the WAL archive keeps failing: %w", err))
		}
		f.progress("retrying, because " + err.Error())
		pause.Wait(ctx, nil) // the next run fails at once if ctx has ended
	}
	if failure != nil {
		f.warnings.add("the archive has worked again after this failure: " + failure.Error())
	}
	return missing, nil
}

// ask is one attempt of fetch.
func (f *fetcher) ask(ctx context.Context, name, path string) (missing *refusal, err error) {
	err = f.try(ctx, name, path)
	first, isRefused := errors.AsType[*refusal](err)
	if !isRefused {
		return nil, err
	}
	if f.try(ctx, f.known, path) != nil {
		// A backup may have its own WAL, and the archive none yet. checkArchiveEnd deals with that.
		const lastOrdinaryStatus = 125 // as for PostgreSQL
		if !f.isProven && first.status <= lastOrdinaryStatus && first.status == cmp.Or(f.missingStatus, first.status) {
			return first, nil
		}
		return nil, first
	}
	usual := f.confirmed
	if usual == nil || usual.status != first.status {
		const unusedTimeline = "7FFFFFFF"
		usual, _ = errors.AsType[*refusal](f.try(ctx, unusedTimeline+name[len(unusedTimeline):], path))
	}
	err = f.try(ctx, name, path)
	again, isRefused := errors.AsType[*refusal](err)
	if !isRefused || usual == nil || again.status != usual.status || again.status != first.status {
		return nil, err
	}
	f.confirmed = again
	return again, nil
}
