//go:build linux

package setups

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/tanist-ha/tanist/finding"
)

// archiveTraits are WAL archives that all members share.
func archiveTraits() []Trait {
	withPgBackRest := func(name, about string, apply func(*Setup)) Trait {
		return Trait{Name: name, About: about, Choice: "archive", needs: needsPgBackRest, Apply: apply}
	}
	return []Trait{
		{Name: "archive", About: "WAL is copied to a shared folder", Choice: "archive", Apply: applyCopyArchive},
		withPgBackRest("pgbackrest", "pgBackRest, which also makes the standbys", func(s *Setup) { pgBackRest(s, "") }),
		withPgBackRest("pgbackrest-async", "the same, asynchronous", func(s *Setup) { pgBackRest(s, asynchronous) }),
		withPgBackRest("pgbackrest-failing", "the same; it takes no WAL during each operation", failingPgBackRest),
	}
}

const (
	archiveFolder = "archive"
	asynchronous  = "archive-async=y" // an option of pgBackRest
)

func (s *Setup) ArchiveDir() string { return filepath.Join(s.Dir, archiveFolder) }

func (m *Member) archiveWith(push, get string) {
	m.Set("postgresql.parameters.archive_mode", "on")
	m.Set("postgresql.parameters.archive_command", push)
	m.Set("postgresql.recovery_conf.restore_command", get)
}

// applyCopyArchive never overwrites a file, and accepts one that it has already, as PostgreSQL's
// manual asks.
func applyCopyArchive(s *Setup) {
	s.EachHost(func(m *Member) error {
		dir, err := s.MakeDir(archiveFolder)
		push := fmt.Sprintf("cmp -s %%p %[1]s/%%f || { test ! -f %[1]s/%%f && cp %%p %[2]s && mv %[2]s %[1]s/%%f; }",
			dir, m.Dir+"/archiving.$$")
		m.archiveWith(push, "cp "+dir+"/%f %p")
		return err
	})
	s.checkArchive(func(name string) string { return name })
}

// OldestPgBackRest is the first release that knows a version of PostgreSQL (source: its release
// notes). For 19, it is the one for beta 3.
var OldestPgBackRest = map[int]string{14: "2.35", 15: "2.41", 16: "2.46", 17: "2.53", 18: "2.55", 19: "2.59.1"}

func (m Machine) pgBackRest() string { return cmp.Or(m.PgBackRest, "pgbackrest") }

// ErrOldPgBackRest says that pgBackRest is installed, but older than a server of the machine.
var ErrOldPgBackRest = errors.New("pgBackRest is too old")

func (m Machine) PgBackRestVersion() (string, error) {
	out, err := exec.Command(m.pgBackRest(), "version").Output()
	if err != nil {
		return "", fmt.Errorf("run pgBackRest: %w (hint: install pgbackrest, or set PGBACKREST)", err)
	}
	return strings.TrimSpace(strings.TrimPrefix(string(out), "pgBackRest")), nil
}

func needsPgBackRest(m Machine) error {
	version, err := m.PgBackRestVersion()
	if err != nil {
		return err
	}
	for _, p := range m.Postgres {
		if version < OldestPgBackRest[p.Major] {
			return fmt.Errorf("%w: %s does not know PostgreSQL %d (hint: set PGBACKREST to a newer one)",
				ErrOldPgBackRest, version, p.Major)
		}
	}
	return nil
}

func (m *Member) pgBackRest(args string) string {
	return fmt.Sprintf("%s --config=%s/pgbackrest.conf --stanza=main %s", m.Setup.Machine.pgBackRest(), m.Dir, args)
}

func pgBackRest(s *Setup, option string) {
	s.EachHost(func(m *Member) error { return m.configurePgBackRest(option) })
	s.atStart(func(ctx context.Context) error {
		for _, command := range []string{"stanza-create", "--type=full --start-fast backup"} {
			// An asynchronous archive-push may hold pgBackRest's lock.
			err := s.Await(ctx, "pgBackRest's "+command, func(ctx context.Context) error {
				_, err := s.Primary().Output(ctx, strings.Fields(s.Primary().pgBackRest(command))...)
				return err
			})
			if err != nil {
				return err
			}
		}
		return nil
	})
	s.checkArchive(func(name string) string {
		if strings.HasSuffix(name, ".history") {
			return "archive/main/*/" + name
		}
		return "archive/main/*/*/" + name + "-*[0-9a-f]"
	})
}

func (m *Member) configurePgBackRest(option string) error {
	repository, err := m.Setup.MakeDir(archiveFolder)
	if err != nil {
		return err
	}
	lines := []string{
		"[global]", option,
		"repo1-path=" + repository, "repo1-retention-full=1", "expire-auto=n",
		"repo1-bundle=y", "compress-type=none",
		"lock-path=" + m.Dir + "/lock", "spool-path=" + m.Dir + "/spool", "log-path=" + m.Dir, "log-level-file=off",
		"[main]",
		"pg1-path=" + m.dataDir, fmt.Sprintf("pg1-port=%d", m.PGPort), "pg1-socket-path=" + m.SocketDir,
		"pg1-user=postgres",
	}
	if m.WalDir != "" {
		lines = append(lines, "link-map=pg_wal="+m.WalDir)
	}
	m.archiveWith(m.pgBackRest("archive-push %p"), m.pgBackRest(`archive-get %f "%p"`))
	m.Set("postgresql.backup_tool", "pgbackrest")
	m.Set("postgresql.backup_tool_command", m.pgBackRest(""))
	m.Set("postgresql.create_replica_methods", []string{"pgbackrest", "basebackup"})
	m.Set("postgresql.pgbackrest", map[string]any{"command": m.pgBackRest("restore"), "no_params": true})
	_, err = m.WriteFile("pgbackrest.conf", strings.Join(lines, "\n")+"\n")
	return err
}

// failingPgBackRest closes the repository for writing, so that each operation meets unarchived WAL.
func failingPgBackRest(s *Setup) {
	setMode := func(mode fs.FileMode) error {
		return filepath.WalkDir(s.ArchiveDir(), func(path string, entry fs.DirEntry, err error) error {
			if err != nil || !entry.IsDir() {
				return err
			}
			return os.Chmod(path, mode)
		})
	}
	fail := func(ctx context.Context) error {
		if err := setMode(0o550); err != nil {
			return err
		}
		return s.Primary().Execute(ctx, "select pg_switch_wal()")
	}
	s.eachOperation(fail, func(context.Context) error { return setMode(0o750) })
	s.CleanUp = append(s.CleanUp, func() { _ = setMode(0o750) }) // else the folder may stay behind
	s.allowWarning("component=archive")
	s.allowLogged(finding.ArchiveFails, finding.ArchiveBacklog, finding.WALNotArchived)
	pgBackRest(s, asynchronous)
}
