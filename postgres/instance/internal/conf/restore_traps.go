package conf

import "github.com/tanist-ha/tanist/postgres/instance/internal/datadir"

// The shell code that stands before the user's restore_command. It is only a prefix, and on one
// line: the command may end with a comment, and pg_rewind reads a single line.

// maskErrors keeps a standby alive while its archive is unreachable. PostgreSQL treats most
// failures of restore_command as a missing file and retries later. But it exits on a status above
// 125, such as 255 from ssh for an unreachable host, or that of a shell that cannot find the
// program. All standbys would then exit when they lose their leader, and none could be promoted.
// Status 143 (SIGTERM) is a request to stop, and is passed on.
const maskErrors = EndOnSignal + `tanist_dir=$PWD; trap 's=$?; [ $s -le 125 ] || [ $s = 143 ] || exit 1; ` +
	`cd "$tanist_dir"; ` + isCutShort + ` && exit 1' EXIT; `

// EndOnSignal lets SIGUSR1 end the command as if the file were missing. Any other end of the shell
// by a signal is fatal to the server. A standby whose only source is the archive does not have it.
const EndOnSignal = `trap "exit 1" USR1; `

// isCutShort tests whether a promotion has restored less of a file than pg_wal has. A primary that
// is lost while it archives can leave such a file. A standby ignores it, but a promotion reads its
// last segment once more, and then exits on the wrong size (PostgreSQL source,
// RestoreArchivedFile).
const isCutShort = `[ $s = 0 -a -e ` + datadir.PromotionNote + ` -a -e pg_wal/%f ] && ` +
	`[ $(wc -c <"%p") -lt $(wc -c <pg_wal/%f) ]`
