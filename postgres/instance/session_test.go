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

// disruptiveDefaults are settings that a user may have in a configuration file. Each would keep the
// agent from connecting, or from doing part of its work.
var disruptiveDefaults = map[string]string{
	"default_transaction_read_only":       "on",
	"default_transaction_isolation":       "serializable",
	"default_transaction_deferrable":      "on",
	"session_preload_libraries":           "nowhere",
	"search_path":                         "nowhere",
	"DateStyle":                           "SQL, DMY",
	"bytea_output":                        "escape",
	"row_security":                        "off",
	"synchronous_standby_names":           "nobody",
	"synchronous_commit":                  "remote_apply",
	"statement_timeout":                   "1",
	"lock_timeout":                        "1",
	"idle_in_transaction_session_timeout": "1",
	"idle_session_timeout":                "1s",
	"log_statement":                       "all",
	"log_min_duration_statement":          "0",
	"exit_on_error":                       "on",
	"IntervalStyle":                       "iso_8601",
	"extra_float_digits":                  "-15",
	"client_min_messages":                 "debug2",
	"max_parallel_workers_per_gather":     "4",
}

// harmlessDefaults reach the agent's sessions and have no effect there.
var harmlessDefaults = map[string]string{
	"TimeZone":                 "Asia/Kathmandu",
	"quote_all_identifiers":    "on",
	"track_activities":         "off",
	"session_replication_role": "replica",
	"log_replication_commands": "on",
}

// disruptiveDefaultsFor adjusts disruptiveDefaults to a major version.
func disruptiveDefaultsFor(major int) map[string]string {
	s := maps.Clone(disruptiveDefaults)
	if major >= 17 {
		s["transaction_timeout"] = "10min" // a login is a transaction too, so much less blocks all logins
	}
	if major < 15 {
		s["session_preload_libraries"] = "plpgsql" // its WAL senders load them too, so no standby could stream
	}
	return s
}

// refuseLogins rejects every login of the superuser, on standbys too.
const refuseLogins = `
CREATE FUNCTION public.refuse() RETURNS event_trigger LANGUAGE plpgsql
AS $$ BEGIN IF session_user = 'postgres' THEN RAISE 'not today'; END IF; END $$;
CREATE EVENT TRIGGER refuse ON login EXECUTE FUNCTION public.refuse();
ALTER EVENT TRIGGER refuse ENABLE ALWAYS`

// TestUsersDefaults: users' session defaults do not apply to the agent's sessions. One server is
// bootstrapped with them, and another is cloned from it. The superuser can log in only over the
// socket.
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
	maps.Copy(cfg.Settings.Parameters, disruptiveDefaultsFor(major))
	maps.Copy(cfg.Settings.Parameters, harmlessDefaults)
	cfg.PostBootstrap = filepath.Join(filepath.Dir(cfg.DataDir), "post.sh")
	mustWrite(
		t, cfg.PostBootstrap,
		"#!/bin/sh\nPGOPTIONS=\"$PGOPTIONS -c session_preload_libraries=\" exec "+
			binDir+"/psql -X -d \"$1\" -c 'CREATE TABLE public.made ()'\n",
	)
	up := newPrimary(t, cfg)
	if got := up.sql("SELECT count(*) FROM public.made"); got != "0" {
		t.Errorf("table of post_bootstrap: %s", got)
	}
	up.sql(
		"CREATE ROLE app; ALTER ROLE postgres SET role TO app; ALTER ROLE postgres SET log_statement TO 'all'; ALTER DATABASE postgres SET statement_timeout TO 1",
	)
	got := up.sql("SELECT current_user, current_setting('log_statement'), current_setting('statement_timeout')")
	if got != "postgres|none|0" {
		t.Errorf("a session of the agent: %s", got)
	}

	names := slices.Sorted(maps.Keys(disruptiveDefaultsFor(major)))
	// This one is not a session setting.
	names = slices.DeleteFunc(names, func(name string) bool { return name == "synchronous_standby_names" })
	got = up.sql(
		"SELECT name, setting FROM pg_settings WHERE source <> 'client' AND name IN ('" +
			strings.Join(names, "', '") + "')",
	)
	if got != "" {
		t.Errorf("users' defaults in a session of the agent:\n%s", got)
	}
	if major >= 17 {
		up.sql(refuseLogins)
	}

	cfg = testConfig(t, binDir, "second")
	cfg.Rewind = cfg.Superuser
	cfg.Settings.HBA = up.cfg.Settings.HBA
	maps.Copy(cfg.Settings.Parameters, disruptiveDefaultsFor(major))
	maps.Copy(cfg.Settings.Parameters, harmlessDefaults)
	down := newNode(t, cfg)
	down.mustRun(postgres.Task{Kind: postgres.TaskClone, Upstream: up.upstream()})
	down.mustRun(postgres.Task{Kind: postgres.TaskStart, Upstream: up.upstream()})
	down.awaitStreaming()
	l := down.mustRun(postgres.Task{Kind: postgres.TaskLineage, Upstream: up.upstream()}).Lineage
	if l == nil || l.InRecovery || l.Timeline != 1 {
		t.Errorf("lineage of the primary, as the replication user alone: %+v", l)
	}
	l = up.mustRun(postgres.Task{Kind: postgres.TaskLineage, Upstream: down.upstream()}).Lineage
	if l == nil || !l.InRecovery {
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
	down.mustRun(postgres.Task{Kind: postgres.TaskPromote})
	down.sql("CREATE TABLE public.lost ()")
	down.mustRun(postgres.Task{Kind: postgres.TaskStop})
	s := up.settings()
	s.HBA = append(s.HBA, "host postgres postgres 127.0.0.1/32 scram-sha-256")
	if err := up.Configure(t.Context(), s); err != nil {
		t.Fatal(err)
	}
	up.sql("CREATE TABLE public.kept ()")
	down.mustRun(postgres.Task{Kind: postgres.TaskRewind, Upstream: up.upstream()})
	down.mustRun(postgres.Task{Kind: postgres.TaskStart, Upstream: up.upstream()})
	down.awaitStreaming()
}
