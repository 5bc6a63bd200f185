package doctor

import (
	"context"
	"errors"
	"os/exec"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/internal/backup/pgbackrest"
	"github.com/tanist-ha/tanist/internal/doctor/inspection"
	"github.com/tanist-ha/tanist/internal/shellwords"
	"github.com/tanist-ha/tanist/postgres"
)

// A standby cannot try its archive_command: many commands would overwrite a file of the archive, or
// add one. So it reads from the archive instead, which needs the same configuration, credentials
// and network path. This file has a member's side of that check.

// ArchiveFacts are what a member reports for the selection ArchiveProbe.
type ArchiveFacts struct {
	Archives bool `json:"archives"` // as in ServerFacts
	// IsArchiving says that it does so in its current role, and LastFile what it has archived last.
	IsArchiving bool   `json:"is_archiving"`
	LastFile    string `json:"last_file,omitempty"`

	LastTime    time.Time `json:"last_time,omitzero"` // of the WAL in LastFile
	Archiver    Archiver  `json:"archiver,omitempty"`
	CommandFile string    `json:"command_file,omitempty"` // that sets archive_command
	// Altered is a setting of postgresql.auto.conf that would keep pgBackRest from archiving.
	Altered string `json:"altered,omitempty"`

	Programs  Check `json:"programs,omitzero"`  // of archive_command
	Directory Check `json:"directory,omitzero"` // without an outcome if archive_command names none
	Fetch     Check `json:"fetch,omitzero"`     // without an outcome if there is no way to fetch a file
}

// archivedFile matches all that PostgreSQL archives. The name becomes part of a shell command.
var archivedFile = regexp.MustCompile(`^([0-9A-F]{24}(\.partial|\.[0-9A-F]{8}\.backup)?|[0-9A-F]{8}\.history)$`)

// IsArchivedFile reports whether name may be given as [Request].File.
func IsArchivedFile(name string) bool { return archivedFile.MatchString(name) }

// probeArchive fetches file, unless that is empty. It returns nil if the server does not answer.
func (m *Member) probeArchive(ctx context.Context, st *ha.Status, file string) *ArchiveFacts {
	if st.Observed.SQL == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, SlowArchiveTimeout)
	defer cancel()
	s, err := m.serverSettings(ctx)
	if err != nil {
		return nil
	}
	facts := ArchiveFacts{Archives: archives(st, s), LastFile: s[lastArchived], Archiver: s.archiver(st)}
	if m.describeArchiver(ctx, &facts) != nil {
		return nil
	}
	facts.IsArchiving = facts.Archives && (!st.Observed.SQL.InRecovery || s["archive_mode"] == "always")
	if file == "" || !facts.Archives {
		return &facts
	}
	command := s.as(st, postgres.RolePrimary, "archive_command")
	if s["archive_library"] != "" {
		command = ""
	}
	probed, ok := unlessHung(ctx, &m.onDisk[readsArchive], func() ArchiveFacts {
		f := facts
		f.Programs, f.Directory = m.checkArchivePrograms(st, command), checkArchiveDirectories(command)
		f.Fetch = m.checkFetch(ctx, command, file)
		return f
	})
	if !ok {
		facts.Fetch = Check{}.unknown(archiveSilent)
		return &facts
	}
	return &probed
}

func (m *Member) checkArchivePrograms(st *ha.Status, command string) Check {
	var findings []finding.Finding
	for _, program := range m.programsOfShell(command) {
		if _, err := exec.LookPath(program); err != nil {
			findings = append(findings, programMissing(st.Name, program, "archive_command"))
		}
	}
	return Check{}.judged("", findings...)
}

func checkArchiveDirectories(command string) (check Check) {
	for _, dir := range targetDirectories(command) {
		if err := checkWritableDir(dir); err != nil {
			return Check{Outcome: Failed, Detail: "it cannot write to " + dir + ": " + err.Error()}
		}
		check = check.judged("it can write to " + dir)
	}
	return check
}

// targetDirectories returns the local directories in which a command such as cp %p /archive/%f puts
// its files. It returns none if the command may create them, or use another host or user.
func targetDirectories(command string) (dirs []string) {
	words, _ := shellwords.Split(command) // the server reports a mistake
	for _, word := range words {
		if slices.Contains([]string{"mkdir", "install", "ssh", "sudo"}, path.Base(word)) {
			return nil
		}
		dir, name := path.Split(strings.TrimPrefix(word, ">"))
		if strings.Contains(name, "%f") && path.IsAbs(dir) && !strings.ContainsAny(dir, "%$`*") {
			dirs = append(dirs, path.Clean(dir))
		}
	}
	return dirs
}

func (m *Member) checkFetch(ctx context.Context, archiveCommand, file string) Check {
	switch err := m.Server.FetchFromArchive(ctx, file, pgbackrest.FetchCommandFor(archiveCommand)); {
	case err == nil:
		return Check{}.judged("it can fetch " + file + " from the archive")
	case errors.Is(err, inspection.ErrNoRestoreCommand):
		return Check{}
	case ctx.Err() != nil:
		return Check{}.unknown(archiveSilent)
	default:
		why := strings.TrimSuffix(err.Error(), ": ") // a tool may say nothing about a missing file
		return Check{Outcome: Failed, Detail: "it cannot fetch " + file + " from the archive: " + why}
	}
}
