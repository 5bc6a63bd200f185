package instance

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/internal/log/logqueue"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/datadir"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
)

// Config configures an Instance. It is fixed for the life of the Instance; what may change is
// postgres.Settings.
type Config struct {
	Name  string // of the member: application_name of its WAL receiver
	Scope string // of the cluster: becomes cluster_name, and the last argument of callbacks

	DataDir        string // required, absolute
	ConfigDir      string // where postgresql.conf and pg_hba.conf live; DataDir unless set
	ConfigBaseName string // "postgresql" unless set
	CustomConf     string // included instead of ConfigBaseName.base.conf
	// BinDir is the folder of the PostgreSQL programs; "" searches PATH. Data of another major
	// version get the programs of theirs: from the same path with that version in it, from Debian's
	// or Red Hat's folder, or from PATH.
	BinDir   string
	BinNames map[string]string

	// StateDir holds files that must not be in the data directory, named after it: a lock against a
	// second agent, a marker of an unfinished clone, rewind or wipe, and the log. The parent of
	// DataDir unless set; if that is not writable, a folder below $XDG_STATE_HOME, ~/.local/state
	// or /var/tmp.
	StateDir string
	// LogFile takes what PostgreSQL writes to standard error; StateDir/NAME.log unless set.
	// Beyond 64 MiB, the default file is moved to NAME.log.old. Any other file is yours to rotate.
	// "inherit" passes the agent's own standard error on. Unless that is a regular file, this
	// program is started once more, as a relay that keeps a blocked log from stalling the server.
	LogFile string

	ListenAddresses string // comma separated, or "*"
	Port            int    // 5432 unless set
	// ConnectHost and ConnectPort are the address that others connect to, if there is one: another
	// route for the agent, if the server's certificate has no other name or pg_hba.conf allows no
	// other address. The port is Port unless set.
	ConnectHost string
	ConnectPort int
	Database    string // for the agent's own connections; "postgres" unless set

	Superuser   Credentials // Username is "postgres" unless set
	Replication Credentials // required
	Rewind      Credentials // the superuser's unless set

	PgPass            string // password file for replication and pg_rewind; NAME.pgpass in StateDir unless set
	UseUnixSocket     bool
	UseUnixSocketRepl bool
	KrbSrvName        string

	Bootstrap      *BootstrapMethod // makes the data directory of a new cluster; nil: initdb
	InitDB         []string         // options for initdb, as --name or --name=value
	BootstrapHBA   []string         // lines added to the pg_hba.conf that initdb makes
	BootstrapUsers []User
	PostBootstrap  string // command, run with a connection string as its last argument

	Connector postgres.Connector // required; package agent sets it
	Logger    *slog.Logger       // nil: no logging
	Settings  postgres.Settings  // in force until the first Configure
	// Now is the clock of postgres.Task.By. It is not needed for tasks that set Asked, as a node's
	// tasks do.
	Now func() time.Time
	// Launcher guards starts that make the server writable at once (postgres.Task.AsPrimary). If it
	// is nil, the node's fence is used if it implements Launcher. Other servers become writable by
	// a promotion or by TaskOpen, and the guard is notified before that.
	Launcher Launcher
	// IsSynchronous reports whether this member is a synchronous standby, which probes a lost
	// primary more often than others. Nil counts as yes. Package agent answers from /sync.
	IsSynchronous func() bool
}

// Credentials name a role and how it logs in.
type Credentials struct {
	Username string
	Password string
	// Options are libpq keywords: sslmode, sslcert, sslkey, sslpassword, sslrootcert, sslcrl,
	// sslcrldir, gssencmode, channel_binding, sslnegotiation.
	Options postgres.Conninfo
}

// LogValue hides the password.
func (c Credentials) LogValue() slog.Value { return slog.StringValue(c.Username) }

// User is a role that bootstrap.users asks for. Patroni dropped that section in version 4; it is
// kept, with a notice.
type User struct {
	Name     string
	Password string
	Options  []string // role options as in CREATE ROLE: createdb, createrole, nologin, …
}

// BootstrapMethod is a user command that creates the data directory of a new cluster, for example
// from a backup. Its WAL is replayed before any client can connect.
type BootstrapMethod struct {
	Name    string
	Command string   // shell-split; it gets --scope and --datadir
	Args    []string // follow, as --name=value
	Plain   bool     // --scope and --datadir are left out
	// KeepRecovery takes the recovery target from the postgresql.auto.conf and recovery.signal that
	// the command left, as backup tools do. Otherwise Recovery holds PostgreSQL's recovery
	// settings. If that is nil, the server starts as after a crash.
	KeepRecovery bool
	Recovery     map[string]string
}

// forbiddenInitDBOptions conflict with what the agent does itself.
var forbiddenInitDBOptions = []string{"pgdata", "nosync", "no-sync", "pwfile", "sync-only", "version"}

func (c *Config) setDefaults() {
	c.Logger = logqueue.Wrap(c.Logger)
	set := func(field *string, value string) {
		if *field == "" {
			*field = value
		}
	}
	c.DataDir = filepath.Clean(c.DataDir)
	set(&c.ConfigDir, c.DataDir)
	if whole, err := filepath.Abs(c.ConfigDir); err == nil { // PostgreSQL's programs run in other folders
		c.ConfigDir = whole
	}
	set(&c.ConfigBaseName, "postgresql")
	set(&c.ListenAddresses, "localhost")
	set(&c.Database, "postgres")
	set(&c.Superuser.Username, "postgres")
	if c.Port == 0 {
		c.Port = 5432
	}
	if c.ConnectPort == 0 {
		c.ConnectPort = c.Port
	}
	if c.Rewind.Username == "" {
		c.Rewind = c.Superuser
	}
}

// resolveStatePaths decides where the agent's own files go. displaced reports that StateDir is a
// substitute for the parent of the data directory.
func (c *Config) resolveStatePaths() (displaced bool, err error) {
	if c.StateDir == "" {
		if c.StateDir, displaced, err = datadir.FindStateDir(c.DataDir, c.Name); err != nil {
			return false, err
		}
	}
	if displaced {
		c.Logger.Info("the agent's files are not in the parent of the data directory", "folder", c.StateDir)
	}
	c.LogFile = cmp.Or(c.LogFile, c.stateFilePath(".log"))
	c.PgPass = cmp.Or(c.PgPass, c.stateFilePath(".pgpass"))
	return displaced, nil
}

// FindStateDir returns the folder in which an Instance with this configuration keeps the agent's
// own files, so that a program can put its files beside them. It creates the folder.
func (c *Config) FindStateDir() (string, error) {
	if c.StateDir != "" {
		return c.StateDir, nil
	}
	dir, _, err := datadir.FindStateDir(filepath.Clean(c.DataDir), c.Name)
	return dir, err
}

// stateFilePath returns the path of one of the agent's own files.
func (c *Config) stateFilePath(suffix string) string {
	return datadir.Beside(c.StateDir, c.DataDir, suffix)
}

// includesItself reports whether CustomConf is, or links to, the file that would include it.
func (c *Config) includesItself() bool {
	if c.CustomConf == "" {
		return false
	}
	custom, ours := disk.Under(c.ConfigDir, c.CustomConf), filepath.Join(c.ConfigDir, c.ConfigBaseName+".conf")
	if filepath.Clean(custom) == ours {
		return true
	}
	dir, _ := filepath.EvalSymlinks(c.ConfigDir)
	custom, err := filepath.EvalSymlinks(custom)
	return err == nil && custom == filepath.Join(dir, filepath.Base(ours))
}

func (c *Config) validate() error {
	var errs []error
	need := func(ok bool, format string, args ...any) {
		if !ok {
			errs = append(errs, fmt.Errorf(format, args...))
		}
	}
	need(os.Geteuid() != 0, "PostgreSQL refuses to run as root: start the agent as the user that owns %s "+
		"(hint: on Debian and Red Hat that user is called postgres)", c.DataDir)
	need(filepath.IsAbs(c.DataDir), "data directory %q is not an absolute path", c.DataDir)
	need(c.Name != "", "Name is empty")
	need(c.Scope != "", "Scope is empty")
	need(c.Replication.Username != "", "Replication.Username is empty")
	need(c.Connector != nil, "Connector is nil")
	need(!c.includesItself(), "custom_conf names %s, which the agent writes: "+
		"the file would include itself (hint: rename your file)", c.CustomConf)
	need(c.Port > 0 && c.Port < 65536, "port %d is not between 1 and 65535", c.Port)
	for _, r := range []Credentials{c.Superuser, c.Replication, c.Rewind} {
		need(!strings.ContainsAny(r.Password, "\n\x00"),
			"the password of %s contains a line break or a zero byte, which a password file cannot store", r.Username)
	}
	for _, o := range c.InitDB {
		name, _, _ := strings.Cut(strings.TrimLeft(o, "-"), "=")
		for _, f := range forbiddenInitDBOptions {
			need(name != f, "initdb option %q is not allowed: the agent sets it itself", f)
		}
	}
	return errors.Join(errs...)
}
