package pgupgrade

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/tanist-ha/tanist/internal/log/redact"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
	"github.com/tanist-ha/tanist/postgres/instance/internal/program"
)

// runPgUpgrade runs pg_upgrade from the member's data directory to one in the workspace, and
// returns its warnings.
func (j *job) runPgUpgrade(ctx context.Context, superuser, folder string, args ...string) ([]string, error) {
	from, errFrom := j.plainPath(j.own)
	to, errTo := j.plainPath(j.file(folder))
	if err := cmp.Or(errFrom, errTo); err != nil {
		return nil, err
	}
	// Without --retain, it deletes the lists that its warnings refer to.
	c := j.command("pg_upgrade", append(args, "--link", "--retain", "--username="+superuser, "--socketdir="+j.socket,
		"--old-bindir="+filepath.Dir(j.Data.Programs.Path(program.Postgres)), "--new-bindir="+j.programs.Dir,
		"--old-datadir="+from, "--new-datadir="+to,
	)...)
	c.Env = append(c.Env, "PGCTLTIMEOUT=3600") // ctx is the limit
	var output []string
	passed := 0 // lines up to the last step that has passed
	c.Line = func(line string) {
		if output = append(output, line); strings.HasSuffix(" "+line, " ok") {
			passed = len(output)
		}
	}
	switch err := c.Run(ctx); {
	case err == nil:
		return j.warnings(output, to), os.RemoveAll(j.file(folder, outputFolder))
	case ctx.Err() != nil || passed == len(output):
		return nil, err
	}
	return nil, errors.New("pg_upgrade: " + redact.Text(explain(output[passed:], to)))
}

// plainPath returns a name for a data directory that pg_upgrade can give to a shell. It only puts
// double quotes around a path, in which the shell would still expand variables and run commands.
func (j *job) plainPath(dataDir string) (string, error) {
	if !strings.ContainsAny(dataDir, "\"$`\\") {
		return dataDir, nil
	}
	link := filepath.Join(j.socket, "new") // that folder always has a plain name
	if dataDir == j.own {
		link = filepath.Join(j.socket, "old")
	}
	return link, disk.Link(dataDir, link)
}

// serverOptions are the arguments with which pg_upgrade passes settings to its servers.
func serverOptions(old, upgraded map[string]string) []string {
	return []string{
		"--old-options=" + strings.Join(options(old), " "), "--new-options=" + strings.Join(options(upgraded), " "),
	}
}

var (
	// heading matches the name of a check. An error may follow it on the same line.
	heading = regexp.MustCompile(`^Checking .*?(\s{2,}|$)`)
	// filler matches the lines of pg_upgrade that say nothing about a failure.
	filler = regexp.MustCompile(`^(-*|(Performing|failed check:) .*|Failure, exiting|\*?failure\*?|fatal|` +
		`.*pg_ctl" -w .*|.* postmaster started with the command:|` +
		`Consult the last few.*|the probable cause of the failure\.)$`)
	// logError matches the lines of a log that do.
	logError = regexp.MustCompile(`ERROR: |FATAL: |PANIC: |DETAIL: |error: |Command was: |No space left`)
)

// explain joins pg_upgrade's last lines with the contents of the files that they name, which are
// about to be deleted.
func explain(lines []string, dataDir string) string {
	all := strings.Join(lines, "\n")
	for n := range lines {
		lines[n] = heading.ReplaceAllString(lines[n], "")
	}
	text := strings.Join(slices.DeleteFunc(lines, filler.MatchString), " ")
	text = strings.Join(strings.Fields(text), " ")
	_ = filepath.WalkDir(filepath.Join(dataDir, outputFolder), func(path string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() || !strings.Contains(all, e.Name()) {
			return nil // the text must do without it
		}
		raw, _ := os.ReadFile(path)
		content := strings.FieldsFunc(string(raw), func(r rune) bool { return r == '\n' })
		if filepath.Ext(path) == ".log" {
			content = slices.DeleteFunc(content, func(line string) bool { return !logError.MatchString(line) })
		}
		if list := abridge(content); strings.HasSuffix(text, path) {
			text = strings.TrimSuffix(strings.TrimSuffix(text, " "+path), " in the file:") + ": " + list
		} else if list != "" {
			text = strings.ReplaceAll(text, path, e.Name()) + " [" + e.Name() + ": " + list + "]"
		}
		return nil
	})
	return cmp.Or(text, all)
}

const mostListed = 20

// abridge joins the first items of a list.
func abridge(items []string) string {
	if len(items) > mostListed {
		items = append(slices.Clip(items[:mostListed]), fmt.Sprintf("and %d more", len(items)-mostListed))
	}
	return strings.Join(strings.Fields(strings.Join(items, "; ")), " ")
}
