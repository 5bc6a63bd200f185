package hints

import (
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
)

// hint is the advice for a message of PostgreSQL. In the advice, {file} is the file that the
// message names, and {port}, {data} and {config} come from the server.
type hint struct {
	symptom *regexp.Regexp
	advice  string
}

func hints(pairs ...string) []hint {
	var hs []hint
	for n := 0; n < len(pairs); n += 2 {
		hs = append(hs, hint{regexp.MustCompile(pairs[n]), pairs[n+1]})
	}
	return hs
}

// startHints are for the last messages of a server that failed to start, in PostgreSQL 14 to 19.
// The first match wins, so causes come before their consequences.
var startHints = hints(
	`private key file "([^"]+)" has group or world access`,
	"the server's TLS key must be readable only by its owner: chmod 0600 {file}",
	`private key file "([^"]+)" must be owned`,
	"the server's TLS key must belong to the user that runs PostgreSQL, or to root: {file}",
	`could not (?:access|load) (?:private key|server certificate|root certificate|certificate revocation list) file "([^"]+)"`,
	"ssl is on, and {file} is missing, unreadable or does not match: "+
		"see ssl_cert_file, ssl_key_file and ssl_ca_file, or pg_hosts.conf with ssl_sni",
	`data directory "[^"]+" has invalid permissions`, "chmod 0700 {data}",
	`data directory "[^"]+" has wrong ownership`, "the data directory must belong to the user that runs the agent",
	`Read-only file system`, readOnlyAdvice,
	`No space left on device|Check free disk space`, fullAdvice,
	`Address already in use`, "port {port} is in use by another program",
	`Cannot assign requested address`, "postgresql.listen names an address that this machine does not have",
	`could not translate host name "([^"]+)"`, "postgresql.listen names a host that cannot be resolved",
	`could not create any TCP/IP sockets`, "is postgresql.listen an address of this machine, and port {port} free?",
	`Unix-domain socket path "[^"]+" is too long`, "name a directory with a shorter path in unix_socket_directories",
	`could not (?:create|open|remove old) lock file "([^"]+\.s\.PGSQL\.\d+\.lock)"`,
	"unix_socket_directories must name a directory that exists and that the server may write to; if {file} belongs "+
		"to another user, that user or root must remove it",
	`could not create any Unix-domain sockets`,
	"unix_socket_directories must name a directory that the server may write to",
	`lock file "([^"]+\.s\.PGSQL\.\d+\.lock)" (?:already exists|is empty)`,
	"another server on this machine, or in a container that shares the directory, uses port {port}; if there is "+
		"none: rm {file}",
	`lock file "postmaster\.pid" already exists|pre-existing shared memory block`,
	"another server uses this data directory",
	`could not access the server configuration file`, "postgresql.conf is missing from {config}",
	`could not load \S*hba\S*`,
	"pg_hba.conf has an error (see the preceding lines): check pg_hba in the configuration",
	`could not map anonymous shared memory`,
	"shared_buffers needs more memory, or more huge pages, than this machine has free",
	`unrecognized configuration parameter "[^"]+" in file "([^"]+)"`,
	"this version of PostgreSQL does not know that setting: remove it "+
		"from the configuration, or from {file}",
	`syntax error in file "([^"]+postgresql\.auto\.conf)"`,
	"the file is incomplete: delete the bad lines of {file}, and repeat the ALTER SYSTEM that they came from",
	`configuration file "([^"]+)" contains errors`, "a setting is wrong; the preceding lines name it",
	`could not access file "[^"]+": No such file`,
	"a library of shared_preload_libraries is not installed for this version of PostgreSQL",
	`required WAL directory "([^"]+)" does not exist`,
	"{file} is missing, or a link to a directory that is not there: is its volume mounted?",
	`could not open directory "([^"]+)": No such file`,
	"did a copy skip empty directories? If this one was empty: mkdir -m 0700 {file}; "+
		"otherwise reinitialize this member",
	`directory "([^"]+)" does not exist`,
	"a tablespace of the cluster is located there: create that directory for the user that runs PostgreSQL, or mount "+
		"its volume",
	`WAL was generated with "?wal_level=minimal`,
	"pg_resetwal causes this too. If another member has the data, reinitialize this one. Otherwise stop its agent, "+
		"and start it again after running this as its user: rm -f {data}/standby.signal && BINDIR/postgres --single "+
		"-D {config} -c data_directory={data} -c wal_level=logical template1 </dev/null", // it may have logical slots
	`is not the same as option pg1-path|ERROR: \[\d+\]: unable to chdir|command requires option: pg1-path`,
	"pgBackRest is set up for another data directory: add --pg1-path={data} to restore_command",
	`is not a child of this server's history`,
	"pg_wal or the archive holds the history file of an abandoned timeline; this member must be reinitialized",
	`online backup was canceled`,
	"the backup was still running at the target of a restore, or when its server crashed: run tanistctl reinit "+
		"--from-leader for this member, and take a new backup",
	`could not (?:locate required checkpoint record|find redo location)`,
	"this is a base backup whose WAL is missing: restore_command has to find it in an archive; otherwise "+
		"reinitialize this member",
	`could not locate a valid checkpoint record|could not read file "global/pg_control"|incorrect checksum in control file|database files are incompatible with server`,
	"the files of this member are damaged or incomplete: reinitialize it if another member is the leader; otherwise "+
		"restore a backup",
	`could not (?:open|read|write|create)[^;]*: Permission denied`,
	"everything in the data directory must belong to the user that runs PostgreSQL: "+
		"was something done there as root?",
)

// rewindHints are for the messages of pg_rewind.
var rewindHints = hints(
	`could not open file "[^"]*\.s\.PGSQL\.\d+"`, "pg_rewind cannot copy a data directory with a socket in it: set "+
		"unix_socket_directories to a directory outside of it, on all members",
	`lost\+found`,
	"the data directory is the root of a volume. As root: rmdir {data}/lost+found; "+
		"or set postgresql.data_dir to a subdirectory",
	`could not open target file "([^"]+)": Permission denied`,
	"pg_rewind has to write to each file of the data directory: "+
		"make {file} writable for its owner, or keep it elsewhere",
	`connection slots are reserved|too many clients already|too many connections for`,
	"the source has no connection left, perhaps because its commits wait for this standby: let the superuser log in "+
		"from this host, or keep a connection free for pg_rewind",
	`permission denied for function pg_`,
	"on the leader, grant the user of postgresql.authentication.rewind "+
		"EXECUTE on pg_ls_dir(text, boolean, boolean), "+
		"pg_stat_file(text, boolean), pg_read_binary_file(text) and pg_read_binary_file(text, bigint, bigint, boolean); "+
		"then restart this agent",
)

const (
	readOnlyAdvice = "the file system is mounted read-only, as the kernel does after a disk error: see dmesg; then " +
		"mount -o remount,rw"
	fullAdvice = "the disk is full"
)

// Start is the advice for the last messages of a server that did not start; "" if there is none.
func (a *Server) Start(messages string) string { return a.advise(startHints, messages) }

// Rewind is the advice for the messages of pg_rewind.
func (a *Server) Rewind(messages string) string { return a.advise(rewindHints, messages) }

// advise returns the advice of the first hint that fits, "" if none does.
func (a *Server) advise(hs []hint, messages string) string {
	for _, h := range hs {
		m := h.symptom.FindStringSubmatch(messages)
		if m == nil {
			continue
		}
		file := ""
		if len(m) > 1 {
			file = disk.Under(a.DataDir, m[1])
		}
		return strings.NewReplacer(
			"{file}", file,
			"{port}", strconv.Itoa(a.Port),
			"{data}", a.DataDir,
			"{config}", a.ConfigDir,
		).Replace(h.advice)
	}
	return ""
}

// Disk adds a hint to an error of our own that comes from the state of a disk.
func Disk(err error) error {
	for errno, advice := range map[unix.Errno]string{unix.EROFS: readOnlyAdvice, unix.ENOSPC: fullAdvice} {
		if errors.Is(err, errno) && !strings.Contains(err.Error(), advice) {
			return fmt.Errorf("%w (hint: %s)", err, advice)
		}
	}
	return err
}

// Clone adds a hint to an error of pg_basebackup.
func (a *Server) Clone(err error) error {
	if err == nil {
		return nil
	}
	_, rest, _ := strings.Cut(err.Error(), `could not create directory "`+a.DataDir+"/")
	if strings.Contains(rest, `": File exists`) { // it has made that folder itself, for the tablespace
		return fmt.Errorf("%w (hint: pg_basebackup cannot fill a tablespace that is inside the data directory: name "+
			"another directory in postgresql.basebackup, as tablespace-mapping)", err)
	}
	if !strings.Contains(err.Error(), "exists but is not empty") {
		return err
	}
	if strings.Contains(err.Error(), `"`+a.DataDir+`"`) && disk.SurelyExists(filepath.Join(a.DataDir, "lost+found")) {
		return fmt.Errorf("%w (hint: %s)", err, a.Rewind("lost+found"))
	}
	return fmt.Errorf("%w (hint: nothing shows that a clone of this member created those files, so they are left "+
		"unchanged: empty that directory, or name another one in postgresql.basebackup, as tablespace-mapping or "+
		"waldir)", err)
}
