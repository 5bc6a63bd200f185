package pgupgrade

import (
	"cmp"
	"context"
	"debug/elf"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"

	"github.com/tanist-ha/tanist/postgres/instance/internal/program"
)

// pgBackRestProgram matches the program in an archive_command.
var pgBackRestProgram = regexp.MustCompile(`(?:^|[\s'"])((?:/[\w./-]*/)?pgbackrest)[\s'"]`)

// checkPgBackRest refuses a new version that the archive's pgBackRest could neither archive nor
// back up. It tries that on the trial cluster, because the support depends on the catalog version.
func (c *check) checkPgBackRest(ctx context.Context) error {
	rows, err := c.LocalConn.Query(ctx, "SELECT pg_catalog.current_setting('archive_command')")
	if err != nil {
		return fmt.Errorf("read archive_command: %w", err)
	}
	command := *rows[0][0]
	if !strings.Contains(command, "pgbackrest") {
		return nil
	}
	binary, err := pgBackRestBinary(command)
	if err == nil {
		err = c.tryStanza(ctx, binary, c.Data.Path) // if this fails too, the version is not the cause
	}
	if err != nil {
		c.note("Make sure that pgBackRest supports PostgreSQL %d. That could not be tested: %v.", c.Major, err)
	} else if err := c.tryStanza(ctx, binary, c.file(trialFolder)); err != nil {
		c.refuse("install a newer pgBackRest on all members, and on the repository host if there is one",
			"pgBackRest does not support PostgreSQL %d, so archiving and backups would fail: %v", c.Major, err)
	}
	return nil
}

// pgBackRestBinary accepts no script, which might add the options of the real repository.
func pgBackRestBinary(command string) (string, error) {
	if m := pgBackRestProgram.FindStringSubmatch(command); m != nil {
		path, _ := exec.LookPath(m[1]) // Open then fails
		if binary, err := elf.Open(path); err == nil {
			return path, binary.Close()
		}
	}
	return "", errors.New("archive_command does not call its binary directly")
}

// tryStanza creates a stanza in a temporary repository. pgBackRest reads only pg_control for that.
func (c *check) tryStanza(ctx context.Context, binary, dataDir string) error {
	repository := c.file("pgbackrest")
	isOption := func(variable string) bool { return strings.HasPrefix(variable, "PGBACKREST_") }
	err := program.Command{
		Path: binary, Env: slices.DeleteFunc(program.Environment(), isOption),
		Args: []string{
			"--no-config", "--no-online", "--no-log-timestamp", "--log-level-file=off", "--stanza=trial",
			"--repo1-path=" + repository, "--lock-path=" + repository, "--pg1-path=" + dataDir, "stanza-create",
		},
	}.Run(ctx)
	return cmp.Or(err, os.RemoveAll(repository))
}
