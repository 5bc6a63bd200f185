package conf

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

// During a promotion, restore_command does not ask the archive for a file that the agent has listed
// as missing. Each line of the list names the startup process that it is meant for. So a list that
// a killed agent leaves behind hides nothing from pg_rewind, or from a later server.

// AheadFolder is in the data directory. It has the list, and the files that the agent fetches to
// make it. Below pg_wal they have the same free space as PostgreSQL's own, and are in no backup.
const AheadFolder = "pg_wal/tanist.ahead"

const (
	missingList = AheadFolder + "/missing"
	skipMissing = `grep -qsx "$PPID %f" ` + missingList + ` && exit 1; `
)

var skippedName = regexp.MustCompile(`grep -qsx "\$PPID (\S+)" `)

// commandLimit is where PostgreSQL 14 and 15 truncate restore_command, with its placeholders
// expanded.
const commandLimit = 1023

// fitsLimit reports whether PostgreSQL runs the whole of a restore_command.
func fitsLimit(command string) bool {
	const segmentName = 24 // longer than the path for %p
	return len(command)+strings.Count(command, "%")*(segmentName-len("%f")) <= commandLimit
}

// ListMissing adds a file to the list for the startup process with that pid.
func (cf *Files) ListMissing(startup int, name string) error {
	path := filepath.Join(cf.Data.Path, missingList)
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_APPEND, cf.Data.FileMode())
	if err != nil {
		return err
	}
	if _, err := fmt.Fprintln(f, startup, name); err != nil {
		_ = f.Close()
		return err
	}
	return f.Close()
}

// RequestedFile returns the file that a running shell's command line asks the archive for. It is ""
// unless that line heeds the list, and is otherwise the restore_command own.
func RequestedFile(line, own string) string {
	name := skippedName.FindStringSubmatch(line)
	expanded := strings.NewReplacer("%%", "%", "%f", `\S+`, "%p", `\S+`, "%r", `\S+`).Replace(regexp.QuoteMeta(own))
	if isOwn, _ := regexp.MatchString("; "+expanded+"$", line); name == nil || own == "" || !isOwn {
		return ""
	}
	return name[1]
}
