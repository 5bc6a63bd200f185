package pgbackrest

import (
	"regexp"
	"strings"
)

// pgBackRest has no JSON for its configuration, its progress or its errors.
var (
	// firstPath matches the help of pg1-path. From 2.54 on, values that differ get a line each.
	firstPath         = regexp.MustCompile(`(?m)^current:(?: |\n +pg1: )(/.*)$`)
	linePrefix        = regexp.MustCompile(`^(?:[-\d]{10} [:.\d]{12} )?P\d+ +`)
	copiedShare       = regexp.MustCompile(`^DETAIL: .*, (\d+)(?:\.\d+)?%\)`)
	newLabel          = regexp.MustCompile(`new backup label = (\S+)`)
	unknownTablespace = regexp.MustCompile(`unable to remap invalid tablespace '(\d+)'`)
	missingHistory    = regexp.MustCompile(`unable to open missing file '[^']*\.history'`)
	expectedWarning   = regexp.MustCompile(
		`invalid option 'checksum-page-error'|link 'pg_wal' will be restored in a directory`)
)

// LockedStatus is the exit status if another process of pgBackRest holds the lock.
const LockedStatus = 50

func submatch(pattern *regexp.Regexp, line string) string {
	if m := pattern.FindStringSubmatch(line); m != nil {
		return m[1]
	}
	return ""
}

// Message removes the time and the process number from a line of the log.
func Message(line string) string { return linePrefix.ReplaceAllString(line, "") }

// Percentage returns how much of a backup is copied, if a message says that, or "".
func Percentage(message string) string { return submatch(copiedShare, message) }

// NewLabel returns the name of the new backup, if a message has it, or "".
func NewLabel(message string) string { return submatch(newLabel, message) }

// ListsOptions reports whether a message is the first one of a command.
func ListsOptions(message string) bool { return strings.Contains(message, " command begin ") }

// UnknownTablespace returns the OID from the error about a mapped tablespace that the backup does
// not have, or "".
func UnknownTablespace(line string) string { return submatch(unknownTablespace, line) }

// IsExpectedWarning reports whether a line only follows from [Stanza.RestoreArguments] or
// [RestoreDamagedPages].
func IsExpectedWarning(line string) bool { return expectedWarning.MatchString(line) }

// LacksHistory reports whether a restore has refused a timeline that began after a stanza-upgrade.
// pgBackRest looks for the history file only in the archive of the backup.
func LacksHistory(failure string) bool { return missingHistory.MatchString(failure) }
