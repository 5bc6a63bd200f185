package pgbackrest

import (
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/tanist-ha/tanist/internal/restore"
	"github.com/tanist-ha/tanist/postgres"
)

// ArchiveCommand returns the archive_command for a command line that calls pgBackRest.
func ArchiveCommand(command string) string {
	return strings.ReplaceAll(command, "%", "%%") + " archive-push %p"
}

// RestoreCommand returns the restore_command for a command line that calls pgBackRest.
func RestoreCommand(command string) string {
	return strings.ReplaceAll(command, "%", "%%") + ` archive-get %f "%p"`
}

// plainPush matches a single call of archive-push, with options only before it or after %p.
var plainPush = regexp.MustCompile(
	`^((?:[\w./-]*/)?pgbackrest(?: +--[\w=./-]+)*) +archive-push +(?:%p|"%p"|'%p')((?: +--[\w=./-]+)*) *$`)

// FetchCommandFor derives a restore_command from archive_command, if that is safe. Otherwise it
// returns "".
func FetchCommandFor(archiveCommand string) string {
	if parts := plainPush.FindStringSubmatch(archiveCommand); parts != nil {
		return parts[1] + parts[2] + " archive-get %f %p"
	}
	return ""
}

// BackupOptions describe one backup.
type BackupOptions struct{ Incremental, StartFast, KeepOld bool }

// BackupArguments returns what follows the stanza's command.
func (s Stanza) BackupArguments(o BackupOptions) []string {
	args := []string{"--type=full"}
	if o.Incremental {
		args[0] = "--type=incr"
	}
	if o.StartFast {
		args = append(args, "--start-fast")
	}
	if o.KeepOld {
		args = append(args, "--no-expire-auto")
	}
	if !s.sets("log-level-console") {
		args = append(args, "--log-level-console=detail") // for the progress
	}
	return append(args, "backup")
}

// RestoreOptions describe a restore beside a running server.
type RestoreOptions struct {
	Dir string
	// Tablespaces has their directories by OID. All others go below OtherTablespaces.
	Tablespaces      map[string]string
	OtherTablespaces string
	Backup           string
	Target           restore.Target
	Timeline         postgres.Timeline
	// MayBePartial leaves db-include and db-exclude of the configuration file in force.
	MayBePartial bool
}

// RestoreDamagedPages is a variable that keeps pgBackRest 2.60 from stopping at an invalid page,
// which the replay may repair. Older releases would reject the option, but only warn of this.
const RestoreDamagedPages = "PGBACKREST_CHECKSUM_PAGE_ERROR=n"

// RestoreArguments returns what follows the stanza's command. They override each option of the
// configuration file that changes what is restored, or where.
func (s Stanza) RestoreArguments(o RestoreOptions) ([]string, error) {
	if s.sets("--tablespace-map") {
		return nil, errors.New("it must not map tablespaces: the agent does that for the copy")
	}
	// Links and unmapped tablespaces would lead into the directories of the running server.
	args := []string{
		"--pg1-path=" + o.Dir, "--no-link-all", "--reset-link-map", "--tablespace-map-all=" + o.OtherTablespaces,
	}
	for _, oid := range slices.Sorted(maps.Keys(o.Tablespaces)) {
		args = append(args, "--tablespace-map="+oid+"="+o.Tablespaces[oid])
	}
	resets := []string{"archive-mode", "recovery-option"} // they would stay in postgresql.auto.conf
	if len(o.Tablespaces) == 0 {
		resets = append(resets, "tablespace-map")
	}
	if !o.MayBePartial {
		resets = append(resets, "db-include", "db-exclude") // they fill other databases with zeros
	}
	for _, option := range resets {
		if !s.sets("-" + option) {
			args = append(args, "--reset-"+option)
		}
	}
	if o.Backup != "" {
		args = append(args, "--set="+o.Backup)
	}
	if kind, value := o.Target.Setting(); kind != "" { // it chooses the backup by the target
		args = append(args, "--type="+kind, "--target="+value)
	}
	if o.Timeline != 0 {
		args = append(args, fmt.Sprintf("--target-timeline=%d", o.Timeline))
	}
	return append(args, "restore"), nil
}

// IsolatedEnvironment keeps archive-get for a copy away from the data directory and the spool of
// the running server.
func IsolatedEnvironment(dataDir, spool string) []string {
	return []string{"PGBACKREST_PG1_PATH=" + dataDir, "PGBACKREST_ARCHIVE_ASYNC=n", "PGBACKREST_SPOOL_PATH=" + spool}
}
