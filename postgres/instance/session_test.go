package instance

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/pgtest"
)

// unkind are defaults that somebody may have in a configuration file, each of which kept the agent
// from its own server, or from a part of its work.
var unkind = map[string]string{
	"default_transaction_read_only": "on", "default_transaction_isolation": "serializable", "default_transaction_deferrable": "on",
	"session_preload_libraries": "nowhere", "search_path": "nowhere", "DateStyle": "SQL, DMY", "bytea_output": "escape", "row_security": "off",
	"synchronous_standby_names": "nobody", "synchronous_commit": "remote_apply",
	"statement_timeout": "1", "lock_timeout": "1", "idle_in_transaction_session_timeout": "1", "idle_session_timeout": "1s",
	"log_statement": "all", "log_min_duration_statement": "0", "exit_on_error": "on",
	"IntervalStyle": "iso_8601", "extra_float_digits": "-15", "client_min_messages": "debug2", "max_parallel_workers_per_gather": "4",
}

// unread are defaults that reach the agent's sessions, and do nothing there.
var unread = map[string]string{
	"TimeZone": "Asia/Kathmandu", "quote_all_identifiers": "on", "track_activities": "off", "session_replication_role": "replica",
	"log_replication_commands": "on",
}

// unkindTo adds what the major knows besides.
func unkindTo(major int) map[string]string {
	s := maps.Clone(unkind)
	if major >= 17 {
		s["transaction_timeout"] = "10min" // with much less nobody gets in: a login is a transaction, too
	}
	if major < 15 {
		s["session_preload_libraries"] = "plpgsql" // its WAL senders load them, too: nobody could stream
	}
	return s
}

// refuseLogins lets nobody into the database as the superuser. Standbys have that, too.
const refuseLogins = `
CREATE FUNCTION public.refuse() RETURNS event_trigger LANGUAGE plpgsql AS $$ BEGIN IF session_user = 'postgres' THEN RAISE 'not today'; END IF; END $$;
CREATE EVENT TRIGGER refuse ON login EXECUTE FUNCTION public.refuse();
ALTER EVENT TRIGGER refuse ENABLE ALWAYS`

// TestUsersDefaults: what users choose for their sessions is not for the agent's. One server is
// founded with it, and another one made from that; the superuser, who has a password for nobody, is
// let in over the socket alone.
func TestUsersDefaults(t *testing.T) {
	if testing.Short() {
		t.Skip("starts PostgreSQL servers")
	}
	pgtest.RunAll(t, testUsersDefaults)
}

func testUsersDefaults(t *testing.T, binDir string) {
	major := pgtest.Major(t, binDir)
	cfg := testConfig(t, binDir, "first")
	cfg.Settings.HBA = []string{"local all all trust", "host replication replicator 127.0.0.1/32 scram-sha-256"}
	maps.Copy(cfg.Settings.Parameters, unkindTo(major))
	maps.Copy(cfg.Settings.Parameters, unread)
	cfg.PostBootstrap = filepath.Join(filepath.Dir(cfg.DataDir), "post.sh")
	mustWrite(t, cfg.PostBootstrap, "#!/bin/sh\nPGOPTIONS=\"$PGOPTIONS -c session_preload_libraries=\" exec "+binDir+"/psql -X -d \"$1\" -c 'CREATE TABLE public.made ()'\n")
	up := founded(t, cfg)
	if got := up.sql("SELECT count(*) FROM public.made"); got != "0" {
		t.Errorf("table of post_bootstrap: %s", got)
	}
	up.sql("CREATE ROLE app; ALTER ROLE postgres SET role TO app; ALTER ROLE postgres SET log_statement TO 'all'; ALTER DATABASE postgres SET statement_timeout TO 1")
	if got := up.sql("SELECT current_user, current_setting('log_statement'), current_setting('statement_timeout')"); got != "postgres|none|0" {
		t.Errorf("a session of the agent: %s", got)
	}

	names := slices.Sorted(maps.Keys(unkindTo(major)))
	// no session's
	names = slices.DeleteFunc(names, func(name string) bool { return name == "synchronous_standby_names" })
	if got := up.sql("SELECT name, setting FROM pg_settings WHERE source <> 'client' AND name IN ('" + strings.Join(names, "', '") + "')"); got != "" {
		t.Errorf("users' defaults in a session of the agent:\n%s", got)
	}
	if major >= 17 {
		up.sql(refuseLogins)
	}

	cfg = testConfig(t, binDir, "second")
	cfg.Rewind = cfg.Superuser
	cfg.Settings.HBA = up.cfg.Settings.HBA
	maps.Copy(cfg.Settings.Parameters, unkindTo(major))
	maps.Copy(cfg.Settings.Parameters, unread)
	down := newNode(t, cfg)
	down.must(postgres.Task{Kind: postgres.TaskClone, Upstream: up.upstream()})
	down.must(postgres.Task{Kind: postgres.TaskStart, Upstream: up.upstream()})
	down.awaitStreaming()
	if l := down.must(postgres.Task{Kind: postgres.TaskLineage, Upstream: up.upstream()}).Lineage; l == nil || l.InRecovery || l.Timeline != 1 {
		t.Errorf("lineage of the primary, as the replication user alone: %+v", l)
	}
	if l := up.must(postgres.Task{Kind: postgres.TaskLineage, Upstream: down.upstream()}).Lineage; l == nil || !l.InRecovery {
		t.Errorf("lineage of the standby: %+v", l)
	}
	rewindAfterDefaults(t, up, down)
	log, err := os.ReadFile(up.cfg.LogFile)
	if err != nil {
		t.Fatal(err)
	}
	if log := string(log); strings.Contains(log, "pg_is_in_recovery") || strings.Contains(log, "repl secret") {
		t.Errorf("the agent's statements fill the log:\n%s", log)
	}
}

// rewindAfterDefaults lets down write rows of its own, and makes it a standby again: pg_rewind logs
// in to up as the superuser.
func rewindAfterDefaults(t *testing.T, up, down *node) {
	down.must(postgres.Task{Kind: postgres.TaskPromote})
	down.sql("CREATE TABLE public.lost ()")
	down.must(postgres.Task{Kind: postgres.TaskStop})
	s := up.settings()
	s.HBA = append(s.HBA, "host postgres postgres 127.0.0.1/32 scram-sha-256")
	if err := up.Configure(t.Context(), s); err != nil {
		t.Fatal(err)
	}
	up.sql("CREATE TABLE public.kept ()")
	down.must(postgres.Task{Kind: postgres.TaskRewind, Upstream: up.upstream()})
	down.must(postgres.Task{Kind: postgres.TaskStart, Upstream: up.upstream()})
	down.awaitStreaming()
}
