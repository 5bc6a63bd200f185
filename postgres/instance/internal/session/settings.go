package session

import (
	"context"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/internal/pg/sqlresult"
	"github.com/tanist-ha/tanist/postgres"
)

// Configuration files, ALTER DATABASE and ALTER ROLE set defaults for every session, including the
// agent's. Some break it: a standby rejects serializable transactions, and a read-only session
// cannot create roles. Startup parameters override all three, so each of our sessions starts with
// exactly the settings in this file.

// Heartbeat is the application name of the agent's own connections, as Patroni's users filter it.
const Heartbeat = "Patroni Heartbeat"

// Statement timeouts: short for a session that only observes; a task is limited by its context.
const (
	ShortTimeout = 2 * time.Second
	NoTimeout    = time.Duration(0)
)

// commonSettings are the session settings that any role may set. Those that are left out affect
// only the plans of long queries, the format of values that we do not read, or nothing that our
// sessions do.
func (r *Roles) commonSettings() map[string]string {
	s := map[string]string{
		// Who we are, and where names are looked up.
		"role": "none", "search_path": "pg_catalog", "row_security": "on",
		// Serializable transactions are refused in hot standby, and deferrable ones wait for
		// others.
		"default_transaction_isolation":  "read committed",
		"default_transaction_read_only":  "off",
		"default_transaction_deferrable": "off",
		// A synchronous standby that is not there yet must not block the agent.
		"synchronous_commit": "local",
		// The persistent session is idle between observations, and its end signals a crash.
		"statement_timeout": "0", "lock_timeout": "0",
		"idle_session_timeout": "0", "idle_in_transaction_session_timeout": "0",
		"exit_on_error": "off",
		// The format of results.
		"client_encoding": "UTF8", "DateStyle": "ISO, MDY", "IntervalStyle": "postgres",
		"bytea_output": "hex", "standard_conforming_strings": "on",
		"extra_float_digits": "1", "client_min_messages": "warning",
		// An observation is cheap, unless it is JIT-compiled or run in parallel.
		"jit": "off", "max_parallel_workers_per_gather": "0",
		"debug_print_parse": "off", "debug_print_rewritten": "off", "debug_print_plan": "off",
		"local_preload_libraries": "",
	}
	if r.Major() >= 17 {
		s["transaction_timeout"] = "0"
	}
	return s
}

// superuserSettings adds the settings that only a superuser may set.
func (r *Roles) superuserSettings() map[string]string {
	s := r.commonSettings()
	maps.Copy(s, map[string]string{
		// A library that is missing ends each session, and others log or check what it does.
		"session_preload_libraries": "",
		// The log is for the users' statements; ours come in each loop, and some hold passwords.
		"log_statement": "none", "log_duration": "off",
		"log_min_duration_statement": "-1", "log_min_duration_sample": "-1",
		"log_transaction_sample_rate": "0", "log_min_error_statement": "panic",
		"log_statement_stats": "off", "log_parser_stats": "off",
		"log_planner_stats": "off", "log_executor_stats": "off",
		"pgaudit.log": "none", "auto_explain.log_min_duration": "-1",
		// A tracked statement waits while the extension rewrites its file of texts.
		"pg_stat_statements.track": "none",
		// Errors are shown to people, and those of pg_hba.conf are matched by their text.
		"lc_messages": "C",
	})
	if r.Major() >= 17 {
		s["event_triggers"] = "off" // one for logins may refuse them
	}
	return s
}

// OpenSession connects as the superuser with our settings. If the server rejects a superuser-only
// setting because the role is not a superuser, only the settings that any role may set are used.
func (r *Roles) OpenSession(ctx context.Context, to postgres.Conninfo, statement time.Duration) (postgres.Conn, error) {
	return r.openSession(ctx, to, statement, "UTF8")
}

func (r *Roles) openSession(
	ctx context.Context, to postgres.Conninfo, statement time.Duration, encoding string,
) (postgres.Conn, error) {
	open := func(settings map[string]string) (postgres.Conn, error) {
		settings["application_name"], settings["client_encoding"] = Heartbeat, encoding
		settings["statement_timeout"] = strconv.Itoa(int(statement.Milliseconds()))
		return r.Connector.Connect(ctx, postgres.ConnectParams{Conninfo: to, Session: settings})
	}
	if r.noSuperuser.Load() {
		return open(r.commonSettings())
	}
	conn, err := open(r.superuserSettings())
	if code := sqlresult.Code(err); code == postgres.CodeInsufficientPrivilege || code == postgres.CodeUndefinedObject {
		if conn, second := open(r.commonSettings()); second == nil {
			r.noSuperuser.Store(true)
			r.Log.Warn("the agent's role may not set all parameters of its sessions (hint: make it a superuser)",
				"role", r.Superuser.Username, "error", err)
			return conn, nil
		}
	}
	return conn, err
}

// OpenReplication connects for replication commands, which need no superuser.
func (r *Roles) OpenReplication(ctx context.Context, to postgres.Conninfo) (postgres.Conn, error) {
	settings := r.commonSettings()
	settings["application_name"] = Heartbeat
	delete(settings, "transaction_timeout") // there are no transactions, and the source of a clone may be older
	return r.Connector.Connect(ctx, postgres.ConnectParams{Conninfo: to, Session: settings, Replication: true})
}

// toolOptions are our settings for PostgreSQL's programs, which connect to another server with any
// role that may copy from it.
func (r *Roles) toolOptions() string { return pgOptions(r.commonSettings()) }

// RewindOptions are those for pg_rewind, which may log in as the superuser, and to a database:
// libraries and event triggers count there.
func (r *Roles) RewindOptions(as Role) string {
	if as.Username == r.Superuser.Username && !r.noSuperuser.Load() {
		return pgOptions(r.superuserSettings())
	}
	return r.toolOptions()
}

// ScriptOptions are for a user's script that writes to a new cluster. They override only the
// settings that could block it.
func (r *Roles) ScriptOptions() string {
	s := r.commonSettings()
	maps.DeleteFunc(s, func(name, _ string) bool {
		return name != "synchronous_commit" && name != "default_transaction_read_only" &&
			!strings.HasSuffix(name, "_timeout")
	})
	return pgOptions(s)
}

// pgOptions writes settings as libpq's PGOPTIONS, in which a backslash keeps a space.
func pgOptions(settings map[string]string) string {
	escape := strings.NewReplacer(`\`, `\\`, " ", `\ `)
	var words []string
	for _, name := range slices.Sorted(maps.Keys(settings)) {
		words = append(words, "-c "+name+"="+escape.Replace(settings[name]))
	}
	return strings.Join(words, " ")
}
