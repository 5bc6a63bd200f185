package pgupgrade

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/internal/log/redact"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/program"
)

// pg_upgrade --check does not try to restore the schema. A view on a catalog column that the new
// version has removed would fail only during the downtime. So the leader dumps and restores the
// schema as pg_upgrade will, which also shows how long that takes.

// rehearse makes the leader's own checks, and estimates the downtime.
func (c *check) rehearse(ctx context.Context) error {
	server, err := c.liveLogin()
	if err != nil || server == nil {
		return err
	}
	c.step("running pg_upgrade --check")
	began := time.Now()
	if err := c.checkLive(ctx, server["port"]); err != nil {
		c.refuse(c.loginHint(err), "%v", err)
		return nil
	}
	checked := time.Now()
	if !c.checkLocks() {
		return nil
	}
	c.step("restoring the schema into the new version")
	trial := c.trialCommand(c.newSettings(trialConf), "-b", "-c", "full_page_writes=off")
	if err := c.withTrial(ctx, trial, func() error { return c.copySchema(ctx, server) }); err != nil {
		c.refuse("install the new version's latest minor release, or change or drop that object; "+
			"repeat the check if the schema was being changed",
			"the schema cannot be restored into PostgreSQL %d: %v", c.Major, err)
		return nil
	}
	c.estimate(checked.Sub(began), time.Since(checked))
	return nil
}

// checkLive runs pg_upgrade --check against the running server.
func (c *check) checkLive(ctx context.Context, port string) error {
	newPort := privatePort
	if port == newPort { // pg_upgrade insists on two, though they only name sockets
		newPort = "50433"
	}
	// If the member's server has just stopped, pg_upgrade would start its own on those data.
	unstartable := map[string]string{"config_file": "the-old-server-must-be-running"}
	args := append(serverOptions(unstartable, c.newSettings(trialConf)),
		"--check", "--old-port="+port, "--new-port="+newPort)
	warnings, err := c.runPgUpgrade(ctx, c.facts.Superuser, trialFolder, args...)
	c.report.Notes = append(c.report.Notes, warnings...)
	return err
}

// liveLogin returns how pg_upgrade reaches the running server, or nil after a refusal.
func (c *check) liveLogin() (postgres.Conninfo, error) {
	_, port := c.LocalConn.PreferredAddress()
	socket := c.LocalConn.SocketDir()
	if socket == "" {
		c.refuse("set unix_socket_directories", "pg_upgrade --check needs the server to have a Unix socket")
		return nil, nil
	}
	role := c.Roles.WithCurrentPassword(c.Roles.Superuser)
	escape := strings.NewReplacer(`\`, `\\`, ":", `\:`).Replace
	line := "*:*:*:" + escape(role.Username) + ":" + escape(role.Password) + "\n"
	return postgres.Conninfo{"host": socket, "port": strconv.Itoa(port), "user": c.facts.Superuser},
		os.WriteFile(c.file(passFile), []byte(line), 0o600)
}

func (c *check) loginHint(err error) string {
	text := err.Error()
	isRefused := strings.Contains(text, "authentication failed") || strings.Contains(text, "pg_hba.conf") ||
		strings.Contains(text, "password")
	if !isRefused || !strings.Contains(text, `connection to server on socket "`+c.LocalConn.SocketDir()+"/") {
		return ""
	}
	method := "peer" // the agent knows no password of another role
	if own := c.Roles.WithCurrentPassword(c.Roles.Superuser); own.Username == c.facts.Superuser && own.Password != "" {
		method = "scram-sha-256"
	}
	return fmt.Sprintf("pg_upgrade connects to each database over the Unix socket as %s; allow that in pg_hba.conf, "+
		"for example with the line: local all %[1]s %s", c.facts.Superuser, method)
}

// checkLocks reports whether pg_dump can lock all tables of each database. It must not use up the
// lock table of a server that has clients.
func (c *check) checkLocks() bool {
	n := slices.IndexFunc(c.databases, func(db database) bool { return db.Tables > c.facts.Locks })
	if n >= 0 {
		c.refuse("raise max_locks_per_transaction, and restart the members",
			"pg_dump must lock the %d tables of the database %s, and the server's lock table holds only %d locks",
			c.databases[n].Tables, c.databases[n].Name, c.facts.Locks)
	}
	return n < 0
}

// copySchema runs the commands that pg_upgrade would, one database at a time.
func (c *check) copySchema(ctx context.Context, server postgres.Conninfo) error {
	dump := c.file(trialFolder, "schema.dump")
	common := []string{"--binary-upgrade", "--quote-all-identifiers", "--no-sync", "--no-password", "--file=" + dump}
	// The trial would create its subdirectories in the locations of the running server.
	common = append(common, "--no-tablespaces")
	err := c.runAll(ctx,
		c.command("pg_dumpall", append(common, "--globals-only", "--dbname="+server.Format())...),
		c.command("psql", "--no-psqlrc", "--quiet", "--set=ON_ERROR_STOP=on", "--output=/dev/null", "--file="+dump,
			"--dbname="+c.trialLogin("template1").Format()))
	if err != nil {
		return fmt.Errorf("roles: %w", err)
	}
	contents := []string{"--schema-only"}
	if c.Major >= 18 {
		contents = []string{"--no-data", "--sequence-data", "--statistics"}
	}
	for _, db := range c.databases {
		server["dbname"] = db.Name
		err := c.runAll(ctx,
			c.command("pg_dump", slices.Concat(common, contents,
				[]string{"--format=custom", "--lock-wait-timeout=60s", "--dbname=" + server.Format()})...),
			c.command("pg_restore", append(c.restoreOptions(db.Name), dump)...))
		if err != nil {
			return fmt.Errorf("database %s: %w", db.Name, err)
		}
	}
	return nil
}

func (c *check) restoreOptions(database string) []string {
	args, through := []string{"--create", "--exit-on-error", "--no-tablespaces"}, "template1"
	if database == "template1" {
		through = "postgres"
	}
	if database == "template1" || database == "postgres" { // initdb has made them
		args = append(args, "--clean")
	}
	if c.Major >= 17 {
		args = append(args, "--transaction-size=1000")
	}
	return append(args, "--dbname="+c.trialLogin(through).Format())
}

// runAll runs programs until one fails, and keeps the first lines of its error: the last ones are
// only the end of a statement.
func (c *check) runAll(ctx context.Context, commands ...program.Command) error {
	for _, command := range commands {
		var lines []string
		command.Line = func(line string) {
			if logError.MatchString(line) {
				lines = append(lines, strings.ReplaceAll(line, c.file(trialFolder)+"/", ""))
			} else if strings.HasPrefix(line, "CREATE ") || strings.HasPrefix(line, "ALTER ") {
				lines = append(lines, line)
			}
		}
		if err := command.Run(ctx); err != nil && len(lines) > 0 && ctx.Err() == nil {
			return errors.New(redact.Text(abridge(lines[:min(len(lines), 4)])))
		} else if err != nil {
			return err
		}
	}
	return nil
}

// estimate derives the downtime from two measurements on this host. pg_upgrade repeats its check
// and the restore, and starts and stops its servers about as often again. The standbys add about
// half.
func (c *check) estimate(checking, restoring time.Duration) {
	const perDatabase, perRelation = 100 * time.Millisecond, 200 * time.Microsecond // to link, flush and send
	c.report.Databases = len(c.databases)
	for _, db := range c.databases {
		c.report.Relations += db.Relations
	}
	files := time.Duration(c.report.Databases)*perDatabase + time.Duration(c.report.Relations)*perRelation
	c.report.Downtime = (time.Second + (2*checking+restoring)*3/2 + files).Round(100 * time.Millisecond)
	c.Log.Info("upgrade: estimated the downtime", "check", checking, "restore", restoring, "total", c.report.Downtime)
}
