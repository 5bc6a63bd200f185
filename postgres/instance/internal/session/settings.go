package session

import (
	"context"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/internal/server/answer"
	"github.com/tanist-ha/tanist/postgres"
)

// A configuration file, ALTER DATABASE and ALTER ROLE give defaults to every session, the agent's
// among them: a standby refuses each query of a serializable one, and a read-only one makes no
// role. What a session asks for as it starts beats all three. So each session of ours starts with
// what stands here, and with nothing else.

// Heartbeat is the application name of the agent's own connections, as Patroni's users filter it.
const Heartbeat = "Patroni Heartbeat"

// Statement timeouts: short for a session that only observes; a task is limited by its context.
const (
	Short = 2 * time.Second
	Long  = time.Duration(0)
)

// anybody's settings are those that any role may choose for its session. What is left out of
// pg_settings changes plans of long queries, the form of values that we do not read, or nothing
// that a session of ours does.
func (r *Roles) anybody() map[string]string {
	s := map[string]string{
		// Who we are, and where names are looked up.
		"role": "none", "search_path": "pg_catalog", "row_security": "on",
		// Serializable transactions are refused in hot standby, and deferrable ones wait for
		// others.
		"default_transaction_isolation": "read committed", "default_transaction_read_only": "off", "default_transaction_deferrable": "off",
		// A synchronous standby that is not there yet must not block the agent.
		"synchronous_commit": "local",
		// The kept session is idle between two looks, and its end means something.
		"statement_timeout": "0", "lock_timeout": "0", "idle_session_timeout": "0", "idle_in_transaction_session_timeout": "0",
		"exit_on_error": "off",
		// How answers are written.
		"client_encoding": "UTF8", "DateStyle": "ISO, MDY", "IntervalStyle": "postgres", "bytea_output": "hex", "standard_conforming_strings": "on",
		"extra_float_digits": "1", "client_min_messages": "warning",
		// A look costs next to nothing, unless it is compiled or handed to workers first.
		"jit": "off", "max_parallel_workers_per_gather": "0",
		"debug_print_parse": "off", "debug_print_rewritten": "off", "debug_print_plan": "off",
		"local_preload_libraries": "",
	}
	if r.Major >= 17 {
		s["transaction_timeout"] = "0"
	}
	return s
}

// superuser adds what only a superuser may choose.
func (r *Roles) superuser() map[string]string {
	s := r.anybody()
	maps.Copy(s, map[string]string{
		// A library that is missing ends each session, and others log or check what it does.
		"session_preload_libraries": "",
		// The log is for the users' statements; ours come in each loop, and some hold passwords.
		"log_statement": "none", "log_duration": "off", "log_min_duration_statement": "-1", "log_min_duration_sample": "-1",
		"log_transaction_sample_rate": "0", "log_min_error_statement": "panic", "log_statement_stats": "off", "log_parser_stats": "off",
		"log_planner_stats": "off", "log_executor_stats": "off", "pgaudit.log": "none", "auto_explain.log_min_duration": "-1",
		// A tracked statement waits while the extension rewrites its file of texts.
		"pg_stat_statements.track": "none",
		// Errors are passed on to people, and those of pg_hba.conf are looked through.
		"lc_messages": "C",
	})
	if r.Major >= 17 {
		s["event_triggers"] = "off" // one for logins may refuse them
	}
	return s
}

// OpenSession connects as the superuser with our settings. If the server rejects a superuser-only
// setting because the role is not a superuser, only the settings that any role may set are used.
func (r *Roles) OpenSession(ctx context.Context, to postgres.Conninfo, statement time.Duration) (postgres.Conn, error) {
	open := func(settings map[string]string) (postgres.Conn, error) {
		settings["application_name"], settings["statement_timeout"] = Heartbeat, strconv.Itoa(int(statement.Milliseconds()))
		return r.Connector.Connect(ctx, postgres.ConnectParams{Conninfo: to, Session: settings})
	}
	if r.noSuperuser.Load() {
		return open(r.anybody())
	}
	conn, err := open(r.superuser())
	if code := answer.Code(err); code == postgres.CodeInsufficientPrivilege || code == postgres.CodeUndefinedObject {
		if conn, second := open(r.anybody()); second == nil {
			r.noSuperuser.Store(true)
			r.Log.Warn("the agent's role may not set all parameters of its sessions (hint: make it a superuser)", "role", r.Superuser.Username, "error", err)
			return conn, nil
		}
	}
	return conn, err
}

// OpenReplication connects for replication commands, which need no superuser.
func (r *Roles) OpenReplication(ctx context.Context, to postgres.Conninfo) (postgres.Conn, error) {
	settings := r.anybody()
	settings["application_name"] = Heartbeat
	return r.Connector.Connect(ctx, postgres.ConnectParams{Conninfo: to, Session: settings, Replication: true})
}

// toolOptions are our settings for PostgreSQL's own programs, which connect to another server as
// whoever may copy from it.
func (r *Roles) toolOptions() string { return pgOptions(r.anybody()) }

// RewindOptions are those for pg_rewind, which may log in as the superuser, and to a database:
// libraries and event triggers count there.
func (r *Roles) RewindOptions() string {
	if r.Rewind.Username == r.Superuser.Username && !r.noSuperuser.Load() {
		return pgOptions(r.superuser())
	}
	return r.toolOptions()
}

// ScriptOptions are for a user's script that writes to a new cluster: nothing may keep it from
// that, and all else is the user's.
func (r *Roles) ScriptOptions() string {
	s := r.anybody()
	maps.DeleteFunc(s, func(name, _ string) bool {
		return name != "synchronous_commit" && name != "default_transaction_read_only" && !strings.HasSuffix(name, "_timeout")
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
