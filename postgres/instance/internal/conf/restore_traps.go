package conf

import (
	_ "embed" // for the script
	"fmt"
	"path/filepath"
	"strings"

	"github.com/tanist-ha/tanist/postgres/instance/internal/datadir"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
	"github.com/tanist-ha/tanist/postgres/instance/internal/program"
)

// The shell code that stands before the user's restore_command. It is only a prefix, and on one
// line: the command may end with a comment, and pg_rewind reads a single line.

// maskErrors keeps a standby alive while its archive is unreachable. PostgreSQL treats most
// failures of restore_command as a missing file and retries later. But it exits on a status above
// 125, such as 255 from ssh for an unreachable host, or that of a shell that cannot find the
// program. All standbys would then exit when they lose their leader, and none could be promoted.
// Status 143 (SIGTERM) is a request to stop, and is passed on.
const maskErrors = maskBegin + maskEnd

// maskErrorsAndSkip also skips the needless calls of a promotion.
const maskErrorsAndSkip = maskBegin + markCall + maskEnd + skipCall

const (
	maskBegin = EndOnSignal + trapBegin + `[ $s -le 125 ] || [ $s = 143 ] || exit 1; cd "$tanist_dir"; `
	maskEnd   = isRejected + ` && exit 1` + trapEnd
)

// EndOnSignal lets SIGUSR1 end the command as if the file were missing. Any other end of the shell
// by a signal is fatal to the server. A standby whose only source is the archive does not have it.
const EndOnSignal = `trap "exit 1" USR1; `

// The first and the last words of maskErrors and recordErrors, in all releases.
const (
	trapBegin = `tanist_dir=$PWD; trap 's=$?; `
	trapEnd   = `' EXIT; `
)

// isRejected tests whether the file in pg_wal must be used in place of the restored one. PostgreSQL
// prefers the archive, and deletes its own file first (PostgreSQL source, XLogFileReadAnyTLI and
// KeepFileRestoredFromArchive). A standby that restarts would lose commits that it has confirmed.
const isRejected = `[ $s = 0 -a -e pg_wal/%f ] && /bin/sh ` + checkRestoredFile + ` %f "%p"`

// checkRestoredFile is in the data directory. The script is not part of restore_command, because
// PostgreSQL 14 and 15 truncate that after 1023 bytes.
const checkRestoredFile = "tanist.check-restored"

//go:embed check_restored.sh
var checkRestored string

// writeCheckRestored writes the script that isRejected runs.
func (cf *Files) writeCheckRestored() error {
	dump := "'" + strings.ReplaceAll(cf.Data.Programs.Path(program.WALDump), "'", `'\''`) + "'"
	script := strings.NewReplacer("@WALDUMP@", dump, "@PROMOTION_NOTE@", datadir.PromotionNote).Replace(checkRestored)
	path := filepath.Join(cf.Data.Path, checkRestoredFile)
	if _, err := disk.WriteIfChanged(path, []byte(script), cf.Data.FileMode()); err != nil {
		return fmt.Errorf("write %s: %w", path, err)
	}
	return nil
}
