package pgupgrade

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/internal/log/redact"
	"github.com/tanist-ha/tanist/internal/pg/conffile"
	"github.com/tanist-ha/tanist/internal/pg/sqlresult"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
	"github.com/tanist-ha/tanist/postgres/instance/internal/proc"
	"github.com/tanist-ha/tanist/postgres/instance/internal/process"
	"github.com/tanist-ha/tanist/postgres/instance/internal/program"
	"github.com/tanist-ha/tanist/postgres/instance/internal/session"
)

// Each member tries the new version on an empty cluster. That shows what no list of removed
// parameters or of installed files could: whether the server really starts, and loads each library.

// trialCommand prepares the server of the trial directory.
func (c *check) trialCommand(settings map[string]string, args ...string) program.Command {
	settings["unix_socket_directories"], settings["port"], settings["fsync"] = c.socket, privatePort, "off"
	settings["archive_mode"], settings["log_min_messages"] = "off", "warning"
	args = slices.Concat([]string{"-D", c.file(trialFolder)}, args, options(settings))
	server := c.command(program.Postgres, args...)
	server.EndWith, server.Expendable = unix.SIGQUIT, true
	return server
}

// withTrial runs that server while work does, and shuts it down cleanly.
func (c *check) withTrial(ctx context.Context, server program.Command, work func() error) error {
	var result error
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		result = server.Run(ctx)
	}()
	watch := process.New(process.Config{Data: c.Data.At(c.file(trialFolder)), Log: c.Log})
	for poll := (proc.Backoff{Next: 5 * time.Millisecond, Limit: 50 * time.Millisecond}); poll.Wait(ctx, ended); {
		if f, err := watch.ReadPidFile(); err == nil && f != nil && f.Status == process.StatusReady {
			err := cmp.Or(work(), c.sweep(ctx))
			<-ended
			return cmp.Or(err, result)
		}
	}
	<-ended
	return cmp.Or(result, errors.New("the server has stopped"))
}

var (
	// complaint matches what a server that does not start says about the reason.
	complaint = regexp.MustCompile(`(?:LOG|ERROR|FATAL|CONTEXT|HINT):  (.*)`)
	// routine matches what it says in any case.
	routine = regexp.MustCompile(`^(starting PostgreSQL|listening on|database system|configuration file .* contains|` +
		`too many background workers|Consider increasing .*max_worker_processes|skipping missing)`)
)

// checkConfiguration reports whether the new version starts with the member's parameters,
// pg_hba.conf, certificates and preloaded libraries.
func (c *check) checkConfiguration(ctx context.Context) bool {
	settings := c.isolation(c.Major, trialConf)
	for name, path := range c.facts.TLSFiles { // a relative path or link may lead out of the data directory
		settings[name] = disk.Under(c.own, path)
	}
	server := c.trialCommand(settings)
	var reasons []string
	server.Line = func(line string) {
		if m := complaint.FindStringSubmatch(line); m != nil && !routine.MatchString(m[1]) {
			reasons = append(reasons, strings.ReplaceAll(redact.Text(m[1]), c.file(trialFolder), c.Data.Path))
		}
	}
	err := c.withTrial(ctx, server, func() error { return nil })
	if err != nil {
		c.refuse("change the setting where it comes from: the dynamic configuration, the member's file, "+
			"postgresql.base.conf or ALTER SYSTEM; or install what is missing",
			"PostgreSQL %d does not start with this member's configuration: %s",
			c.Major, cmp.Or(abridge(reasons), err.Error()))
	}
	return err == nil
}

// trialLogin is how programs reach a database of the trial server.
func (c *check) trialLogin(database string) postgres.Conninfo {
	return postgres.Conninfo{"host": c.socket, "port": privatePort, "user": c.facts.Superuser, "dbname": database}
}

// checkExtensions reports whether the new version has all extensions, libraries and dictionaries.
func (c *check) checkExtensions(ctx context.Context) (isComplete bool, err error) {
	before := len(c.report.Problems)
	err = c.withTrial(ctx, c.trialCommand(c.newSettings(trialConf)), func() error {
		available, err := c.queryTrial(ctx, "SELECT name, default_version FROM pg_available_extensions")
		if err != nil {
			return err
		}
		c.compareExtensions(available)
		return cmp.Or(c.loadLibraries(ctx), c.loadDictionaries(ctx))
	})
	return len(c.report.Problems) == before, err
}

func (c *check) loadLibraries(ctx context.Context) error {
	for _, library := range c.libraries() {
		// Each in a new session: a library may end its own.
		if _, err := c.queryTrial(ctx, "LOAD "+postgres.QuoteLiteral(library)); sqlresult.Code(err) != "" {
			c.refuse("install it for that version",
				"PostgreSQL %d cannot load the library %s: %v", c.Major, library, err)
		} else if err != nil {
			return fmt.Errorf("load the library %s: %w", library, err)
		}
	}
	return nil
}

// loadDictionaries looks for text search files that the user has put into the old version's
// installation. Other errors may be due to the empty database, and are left to the restore.
func (c *check) loadDictionaries(ctx context.Context) error {
	var all []string
	for _, db := range c.databases {
		all = append(all, db.Dictionaries...)
	}
	slices.Sort(all)
	for _, definition := range slices.Compact(all) {
		create := "CREATE TEXT SEARCH DICTIONARY public.d (" + definition + ")"
		_, err := c.queryTrial(ctx, "BEGIN READ WRITE; "+create+"; ROLLBACK")
		if err != nil && sqlresult.Code(err) == "" {
			return fmt.Errorf("load a text search dictionary: %w", err)
		}
		if err != nil && strings.Contains(err.Error(), "could not open") {
			c.refuse("copy it from the old version's tsearch_data", "a text search dictionary lacks a file: %v", err)
		}
	}
	return nil
}

func (c *check) queryTrial(ctx context.Context, query string) ([][]*string, error) {
	conn, err := c.Roles.OpenRawSession(ctx, c.trialLogin("template1"), session.NoTimeout)
	if err != nil {
		return nil, fmt.Errorf("connect to the server of the check: %w", err)
	}
	defer sqlresult.Close(conn)
	return conn.Query(ctx, query)
}

func (c *check) compareExtensions(available [][]*string) {
	defaults := map[string]string{}
	for _, cols := range available {
		row := sqlresult.Row{Cols: cols}
		name := row.Text()
		defaults[name] = row.Text()
	}
	missing, outdated := map[string][]string{}, map[string][]string{} // the databases, by extension
	for _, db := range c.databases {
		for name, version := range db.Extensions {
			if newest, ok := defaults[name]; !ok {
				missing[name] = append(missing[name], db.Name)
			} else if newest != version && c.Leads {
				outdated[name] = append(outdated[name], db.Name)
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(missing)) {
		c.refuse("install it for that version, or drop it",
			"PostgreSQL %d has no extension %s, which these databases use: %s", c.Major, name, abridge(missing[name]))
	}
	for _, name := range slices.Sorted(maps.Keys(outdated)) {
		c.note("After the upgrade, run ALTER EXTENSION %s UPDATE (to %s) in these databases: %s.",
			postgres.QuoteIdent(name), defaults[name], abridge(outdated[name]))
	}
}

// libraries lists those that the server loads after its start.
func (c *check) libraries() (all []string) {
	for _, db := range c.databases {
		all = append(all, db.Libraries...)
	}
	for _, s := range c.facts.Slots {
		if c.from >= 17 {
			all = append(all, s.Plugin)
		}
	}
	for _, list := range c.facts.Preloaded {
		all = append(all, conffile.Libraries(list)...)
	}
	slices.Sort(all)
	return slices.DeleteFunc(slices.Compact(all), func(name string) bool { return name == "" })
}
