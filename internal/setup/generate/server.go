package generate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/tanist-ha/tanist/internal/pg/sqlresult"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/pgxdriver"
)

// Server is a primary that runs on this machine.
type Server struct {
	login postgres.Conninfo // with the user and the password that were used
	facts facts
}

// facts are what the file needs to know of a server.
type facts struct {
	Major     int
	IsStandby bool
	IsSocket  bool                 // our connection uses the Unix socket
	Database  string               // postgres, or ours if that does not exist
	BinDir    string               // of PostgreSQL's programs
	LockFile  string               // the content of postmaster.pid
	Running   map[string]string    // all parameters
	Set       map[string]parameter // those that a file or the command line sets
	Slots     []string             // permanent replication slots
	Roles     map[string]existingRole
}

type existingRole struct {
	Login, Replication, MD5 bool
}

type parameter struct {
	Value         string
	ByAlterSystem bool
}

// factsQuery reads the parameters from the files, as the next start would. pg_settings hides a
// value that waits for a restart, that our role or database overrides, or whose extension is not
// loaded.
const factsQuery = `SELECT json_build_object(
	'Major', current_setting('server_version_num')::int / 10000,
	'IsStandby', pg_is_in_recovery(),
	'IsSocket', inet_client_addr() IS NULL,
	'Database', coalesce(
		(SELECT datname FROM pg_database WHERE datname = 'postgres' AND datallowconn), current_database()),
	'BinDir', (SELECT setting FROM pg_config WHERE name = 'BINDIR'),
	'LockFile', pg_read_file('postmaster.pid'),
	'Running', (SELECT json_object_agg(lower(name), current_setting(name)) FROM pg_settings),
	'Set', (SELECT json_object_agg(name, json_build_object('Value', value, 'ByAlterSystem', auto))
		FROM (SELECT DISTINCT ON (name) * FROM (
			SELECT lower(name) AS name, setting AS value, sourcefile LIKE '%/postgresql.auto.conf' AS auto, seqno
			FROM pg_file_settings WHERE coalesce(error, '') IN ('', 'setting could not be applied')
			UNION ALL SELECT lower(name), current_setting(name), false, NULL
			FROM pg_settings WHERE source = 'command line'
		) entries ORDER BY name, seqno DESC NULLS FIRST) winners),
	'Slots', (SELECT json_agg(slot_name ORDER BY slot_name) FROM pg_replication_slots WHERE NOT temporary),
	'Roles', (SELECT json_object_agg(rolname, json_build_object('Login', rolcanlogin,
		'Replication', rolreplication OR rolsuper, 'MD5', coalesce(rolpassword LIKE 'md5%', false))) FROM pg_authid))`

// Inspect logs in as psql would, with dsn and the PG* variables, and reads the server's settings.
// The superuser of the PATRONI_* variables is used if dsn names none.
func Inspect(ctx context.Context, dsn string, environ []string) (*Server, error) {
	login, err := resolveLogin(dsn, environ)
	if err != nil {
		return nil, err
	}
	conn, err := connect(ctx, login)
	if err != nil {
		return nil, fmt.Errorf("%w; run this as the user postgres, or give a superuser's credentials with --dsn and "+
			"PGPASSWORD", err)
	}
	defer sqlresult.Close(conn)
	s := &Server{login: login}
	return s, s.readFacts(ctx, conn)
}

func connect(ctx context.Context, login postgres.Conninfo) (postgres.Conn, error) {
	return pgxdriver.Connector{}.Connect(ctx, postgres.ConnectParams{Conninfo: login, Session: map[string]string{
		"role": "none", "search_path": "pg_catalog", "client_encoding": "UTF8", "default_transaction_read_only": "off",
	}})
}

// Database is the database that the agents connect to.
func (s *Server) Database() string { return s.facts.Database }

// Exec runs statements in that database, in one transaction.
func (s *Server) Exec(ctx context.Context, sql string) error {
	login := maps.Clone(s.login)
	login["dbname"] = s.Database()
	conn, err := connect(ctx, login)
	if err != nil {
		return err
	}
	defer sqlresult.Close(conn)
	return conn.Exec(ctx, sql)
}

// loginVariables are the options of a role in the file, with libpq's variables for them.
var loginVariables = [][2]string{
	{"sslmode", "PGSSLMODE"}, {"sslcert", "PGSSLCERT"}, {"sslkey", "PGSSLKEY"}, {"sslpassword", ""},
	{"sslrootcert", "PGSSLROOTCERT"}, {"sslcrl", "PGSSLCRL"}, {"sslcrldir", "PGSSLCRLDIR"},
	{"gssencmode", "PGGSSENCMODE"}, {"channel_binding", "PGCHANNELBINDING"}, {"sslnegotiation", "PGSSLNEGOTIATION"},
}

// resolveLogin completes dsn from the variables and the password file, as the agent will have
// neither.
func resolveLogin(dsn string, environ []string) (postgres.Conninfo, error) {
	login, err := parseDSN(dsn)
	if err != nil {
		return nil, fmt.Errorf("--dsn: %w", err)
	}
	given, err := fromEnvironment(environ)
	if err != nil {
		return nil, err
	}
	fill := func(key, value string) {
		if login[key] == "" && value != "" {
			login[key] = value
		}
	}
	fill("user", given.text(roles+"superuser.username"))
	for _, key := range []string{"password", "sslpassword"} {
		value, err := given.secret(roles + "superuser." + key)
		if err != nil {
			return nil, err
		}
		fill(key, value)
	}
	fill("connect_timeout", "10")
	for _, v := range loginVariables {
		fill(v[0], cmp.Or(given.text(roles+"superuser."+v[0]), os.Getenv(v[1])))
	}
	plain := postgres.Conninfo{"sslmode": "disable"} // only pgxdriver reads all of libpq's TLS options
	for _, key := range []string{"host", "port", "dbname", "user", "password", "passfile", "service"} {
		if login[key] != "" {
			plain[key] = login[key]
		}
	}
	resolved, err := pgconn.ParseConfig(plain.Format())
	if err != nil { // not wrapped, as it repeats the connection string
		return nil, errors.New("the connection settings are invalid; check --dsn and the PG* variables")
	}
	fill("user", resolved.User)
	fill("password", resolved.Password)
	fill("host", resolved.Host)
	fill("port", fmt.Sprint(resolved.Port))
	fill("dbname", cmp.Or(resolved.Database, "postgres"))
	return login, nil
}

func (s *Server) readFacts(ctx context.Context, conn postgres.Conn) error {
	rows, err := conn.Query(ctx, "SHOW is_superuser")
	if err != nil {
		return fmt.Errorf("read the server's settings: %w", err)
	}
	if *rows[0][0] != "on" {
		return fmt.Errorf("the role %s is not a superuser; name one with --dsn 'user=NAME'", s.login["user"])
	}
	if rows, err = conn.Query(ctx, factsQuery); err != nil {
		return fmt.Errorf("read the server's settings: %w", err)
	}
	row := sqlresult.Row{Cols: rows[0]}
	if row.JSON(&s.facts); row.Err != nil {
		return fmt.Errorf("read the server's settings: %w", row.Err)
	}
	return s.facts.check()
}

// check refuses a server that an agent on this machine could not take over.
func (f facts) check() error {
	if f.Major < postgres.MinMajor {
		return fmt.Errorf("this is PostgreSQL %d; upgrade it to %d or later first", f.Major, postgres.MinMajor)
	}
	if f.IsStandby {
		return errors.New("this server is a standby; generate the file of the primary, and derive this one with --from")
	}
	const hint = "run this on the server's machine, as the user that runs the server"
	local, err := os.ReadFile(filepath.Join(f.Running["data_directory"], "postmaster.pid"))
	if err != nil {
		return fmt.Errorf("read the server's files: %w; %s", err, hint)
	}
	if string(local) != f.LockFile {
		return fmt.Errorf("%s belongs to another server than the one that answers; %s",
			f.Running["data_directory"], hint)
	}
	return nil
}
