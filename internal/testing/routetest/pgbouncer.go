//go:build linux

// Package routetest puts pools and writing clients in front of a test cluster, and plays planned
// stops. A pgx pool needs the layout Loopback. The end-to-end tests and `bench route` share it.
package routetest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
)

// PgBouncer is a real PgBouncer with `tanist route pgbouncer` beside it. Its databases postgres and
// second-app are in transaction mode, and sessions is in session mode.
type PgBouncer struct {
	Server, Follower *testcluster.Program
	Host             string
	Port             int
	// IniFile and FollowerFile are the two configurations. The follower writes DatabasesFile.
	IniFile, FollowerFile, DatabasesFile string

	dial pgconn.DialFunc
}

const iniText = `[pgbouncer]
listen_addr = %s
listen_port = %d
unix_socket_dir = %s
auth_type = trust
auth_file = %[3]s/users.txt
admin_users = postgres
log_connections = 0
log_disconnections = 0
pool_mode = transaction
server_login_retry = 0.25
query_wait_timeout = 60
tcp_keepidle = 5
tcp_keepintvl = 5
%s
%%include %[3]s/databases.ini
`

const followerText = `members: [%s]
name: %s
pgbouncer:
  console: host=%s port=%d user=pgbouncer
  file: %[3]s/databases.ini
  databases:
    postgres: pool_size=8
    second-app: dbname=postgres pool_size=2
    sessions: dbname=postgres pool_mode=session
`

// Members lists the URLs of the cluster's REST APIs.
func Members(c *testcluster.Cluster) (urls []string) {
	for _, n := range c.Nodes {
		urls = append(urls, n.Scheme+"://"+n.RESTAddress())
	}
	return urls
}

// FindPgBouncer returns the program that PGBOUNCER names, or the system's.
func FindPgBouncer() (string, error) {
	program, err := exec.LookPath(cmp.Or(os.Getenv("PGBOUNCER"), "/usr/sbin/pgbouncer"))
	if err != nil {
		return "", &testcluster.MissingError{Program: "pgbouncer", Hint: "install pgbouncer, or set PGBOUNCER"}
	}
	return program, nil
}

// StartPgBouncer starts PgBouncer with further settings, and its follower with further lines in its
// file. It returns when the follower has pointed it at the primary.
func StartPgBouncer(
	ctx context.Context, c *testcluster.Cluster, name, settings string, followerLines ...string,
) (*PgBouncer, error) {
	program, err := FindPgBouncer()
	if err != nil {
		return nil, err
	}
	b, err := writeFiles(c, name, settings, followerLines)
	if err != nil {
		return nil, err
	}
	if b.Server, err = c.StartProgram(name, program, b.IniFile); err != nil {
		return nil, err
	}
	if err := b.AwaitConsole(ctx); err != nil {
		return nil, err
	}
	b.Follower, err = c.StartProgram(name+"-follower", c.Programs.Tanist(), "route", "pgbouncer", b.FollowerFile)
	if err != nil {
		return nil, err
	}
	leader, err := c.WaitLeader(ctx)
	if err != nil {
		return nil, err
	}
	return b, b.AwaitResumedOn(ctx, leader)
}

func writeFiles(c *testcluster.Cluster, name, settings string, followerLines []string) (*PgBouncer, error) {
	dir, err := c.MakeDir(name)
	if err != nil {
		return nil, err
	}
	b := &PgBouncer{Host: c.Address, dial: c.Dial}
	if b.Port, err = c.FreePort(); err != nil {
		return nil, err
	}
	write := func(file, text string) string {
		path, failure := c.WriteFile(filepath.Join(name, file), text)
		err = errors.Join(err, failure)
		return path
	}
	write("users.txt", `"postgres" "`+testcluster.SuperuserPassword+"\"\n")
	b.DatabasesFile = write("databases.ini", "")
	b.IniFile = write("pgbouncer.ini", fmt.Sprintf(iniText, b.Host, b.Port, dir, settings))
	follower := fmt.Sprintf(followerText, strings.Join(Members(c), ", "), name, dir, b.Port)
	b.FollowerFile = write("tanist.yml", follower+strings.Join(followerLines, "\n"))
	return b, err
}

// Conninfo is the connection string of one of its databases.
func (b *PgBouncer) Conninfo(database string) string {
	return fmt.Sprintf("host=%s port=%d user=postgres dbname=%s sslmode=disable", b.Host, b.Port, database)
}

// Pool returns a client's pool of one of its databases. It prepares no statements.
func (b *PgBouncer) Pool(ctx context.Context, database string) (*pgxpool.Pool, error) {
	cfg, err := pgxpool.ParseConfig(b.Conninfo(database))
	if err != nil {
		return nil, err
	}
	cfg.ConnConfig.DefaultQueryExecMode, cfg.ConnConfig.DialFunc = pgx.QueryExecModeExec, b.dial
	return pgxpool.NewWithConfig(ctx, cfg)
}

// Console runs a command on the admin console, and returns the rows by column.
func (b *PgBouncer) Console(ctx context.Context, command string) (rows []map[string]string, err error) {
	cfg, err := pgconn.ParseConfig(b.Conninfo("pgbouncer"))
	if err != nil {
		return nil, err
	}
	cfg.DialFunc = b.dial
	conn, err := pgconn.ConnectConfig(ctx, cfg)
	if err != nil {
		return nil, err
	}
	defer conn.Close(ctx)
	results, err := conn.Exec(ctx, command).ReadAll()
	for _, result := range results {
		for _, values := range result.Rows {
			row := map[string]string{}
			for i, field := range result.FieldDescriptions {
				row[field.Name] = string(values[i])
			}
			rows = append(rows, row)
		}
	}
	return rows, err
}

// AwaitConsole waits until PgBouncer answers.
func (b *PgBouncer) AwaitConsole(ctx context.Context) error {
	return testcluster.Await(ctx, "PgBouncer answers", func(ctx context.Context) error {
		_, err := b.Console(ctx, "SHOW VERSION")
		return err
	})
}

// AwaitDatabase waits until SHOW DATABASES has these values for a database.
func (b *PgBouncer) AwaitDatabase(ctx context.Context, name string, want map[string]string) error {
	return testcluster.Await(ctx, fmt.Sprint(name, " has ", want), func(ctx context.Context) error {
		rows, err := b.Console(ctx, "SHOW DATABASES")
		for _, row := range rows {
			matches := row["name"] == name
			for column, value := range want {
				matches = matches && row[column] == value
			}
			if matches {
				return nil
			}
		}
		return errors.Join(err, fmt.Errorf("it has %v; the follower says:\n%s", rows, b.Follower.Log()))
	})
}

// AwaitResumedOn waits until all databases run on n.
func (b *PgBouncer) AwaitResumedOn(ctx context.Context, n *testcluster.Node) error {
	want := map[string]string{"host": n.Host, "port": strconv.Itoa(n.PGPort), "paused": "0"}
	for _, name := range []string{"postgres", "second-app", "sessions"} {
		if err := b.AwaitDatabase(ctx, name, want); err != nil {
			return err
		}
	}
	return nil
}
