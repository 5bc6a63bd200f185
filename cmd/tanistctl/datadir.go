package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/tanist-ha/tanist/config"
	"github.com/tanist-ha/tanist/postgres"
)

// dataDir is what the files of a member's data directory say.
type dataDir struct {
	postgres.Control
	path  string
	major int
	inUse bool // it has a postmaster.pid
}

// end is how far the directory's WAL is known to reach.
func (d dataDir) end() postgres.LSN { return max(d.Checkpoint, d.MinRecoveryEnd) }

// readDataDir reads the data directory that pg names, with programs of the same version.
func readDataDir(ctx context.Context, pg config.PostgreSQL) (dataDir, error) {
	raw, err := os.ReadFile(filepath.Join(pg.DataDir, "PG_VERSION"))
	if err != nil {
		return dataDir{}, &hintedError{
			fmt.Errorf("read the data directory: %w", err),
			"run this on the member's machine, as the user of its agent, and check postgresql.data_dir",
		}
	}
	data, err := postgres.ParseVersion(string(raw))
	if err != nil {
		return dataDir{}, fmt.Errorf("read PG_VERSION of %s: %w", pg.DataDir, err)
	}
	if err := checkProgramVersion(ctx, pg, data.Major()); err != nil {
		return dataDir{}, err
	}
	control, err := readControl(ctx, pg)
	if err != nil {
		return dataDir{}, &hintedError{err, "pg_upgrade --link disables the old directory: docs/major-upgrade.md"}
	}
	_, err = os.Lstat(filepath.Join(pg.DataDir, "postmaster.pid"))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return dataDir{}, fmt.Errorf("look for a running server: %w", err)
	}
	return dataDir{Control: control, path: pg.DataDir, major: data.Major(), inUse: err == nil}, nil
}

// checkProgramVersion fails for programs of another version, which would misread pg_control.
func checkProgramVersion(ctx context.Context, pg config.PostgreSQL, major int) error {
	out, err := runControlData(ctx, pg, "--version")
	if err != nil {
		return &hintedError{err, "check postgresql.bin_dir"}
	}
	programs, err := postgres.ParseVersion(out)
	if err != nil {
		return fmt.Errorf("read the version of pg_controldata: %w", err)
	}
	if programs.Major() != major {
		return &hintedError{
			fmt.Errorf("%s is of PostgreSQL %d, and the programs are of %d", pg.DataDir, major, programs.Major()),
			"change both postgresql.bin_dir and postgresql.data_dir",
		}
	}
	return nil
}

// readControl reads pg_control of the data directory that pg names.
func readControl(ctx context.Context, pg config.PostgreSQL) (postgres.Control, error) {
	out, err := runControlData(ctx, pg, "-D", pg.DataDir)
	if err != nil {
		return postgres.Control{}, err
	}
	control, err := postgres.ParseControlData(out)
	if err != nil {
		return postgres.Control{}, fmt.Errorf("read pg_control of %s: %w", pg.DataDir, err)
	}
	return control, nil
}

func runControlData(ctx context.Context, pg config.PostgreSQL, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, pg.Program("pg_controldata"), args...)
	cmd.Env = append(os.Environ(), "LC_ALL=C")
	out, err := cmd.CombinedOutput()
	if said := strings.TrimSpace(string(out)); err != nil && said != "" {
		err = fmt.Errorf("%w: %s", err, said)
	}
	if err != nil {
		return "", fmt.Errorf("run pg_controldata: %w", err)
	}
	return string(out), nil
}
