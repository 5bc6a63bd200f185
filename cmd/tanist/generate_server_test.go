package main

import (
	"os"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/postgres/pgtest"
)

func TestGenerateFromARunningServer(t *testing.T) {
	if testing.Short() {
		t.Skip("starts a PostgreSQL server")
	}
	pgtest.RunAll(t, func(t *testing.T, binDir string) {
		server := pgtest.Init(t, binDir)
		server.Configure(t, "wal_level = minimal", "max_wal_senders = 0", "wal_log_hints = off", "work_mem = 7MB",
			"archive_command = 'copy --token=hidden %p'", "app.key = 'hidden'", "log_file_mode = 0640",
			"cluster_name = '15/main'", "recovery_target_name = 'over'")
		for name, text := range map[string]string{
			"pg_hba.conf": "local all postgres trust # us\nhost all @admins \\\n 127.0.0.1/32 scram-sha-256\n" +
				"host all all 127.0.0.1/32 trust\n",
			"admins": "admin\n",
		} {
			if err := os.WriteFile(server.DataDir+"/"+name, []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		server.Start(t, "-c", "max_locks_per_transaction=77")
		for _, sql := range []string{
			"create role admin superuser login password 'it''s'", "create role plain login",
			"alter role admin set work_mem = '1MB'", "alter system set max_connections = 60",
			"alter system set jit = off",
		} {
			server.Query(t, sql)
		}
		dsn := server.ConnString("template1") + " host=127.0.0.1"
		admin := dsn + ` user=admin password='it\'s'`
		args := []string{"--generate-config", "--name=node1", threeMembers, "--dsn", admin}
		checkServerFile(t, mustGenerate(t, nil, args...), server)
		checkServerRoles(t, server, args)
		if _, _, err := runGenerator(t, nil, "--generate-config", "--dsn", dsn+" user=plain"); err == nil ||
			!strings.Contains(err.Error(), "not a superuser") {
			t.Errorf("an ordinary role: %v", err)
		}
	})
}

func checkServerFile(t *testing.T, g generated, server *pgtest.Cluster) {
	t.Helper()
	g.checkHas(t, "scope: 15/main", "data_dir: "+server.DataDir, "wal_level: replica", `wal_log_hints: "on"`,
		"max_wal_senders: 10", "max_connections: 60", "max_locks_per_transaction: 77", "work_mem: 7MB",
		`log_file_mode: "0640"`, "archive_command: copy --token=hidden %p", "app.key: hidden", "password: it's",
		"use_pg_rewind: true", "- host all admin 127.0.0.1/32 scram-sha-256")
	g.checkLacks(t, "jit", "recovery_target", "initdb", "config_dir")
	if strings.Contains(string(g.Bootstrap.DCS), "hidden") {
		t.Errorf("the cluster's settings have a secret: %s", g.Bootstrap.DCS)
	}
	if got := g.PostgreSQL.ListenAddresses(); got != "127.0.0.1,10.0.0.1" || g.PostgreSQL.ListenPort != server.Port {
		t.Errorf("it listens on %s, port %d", got, g.PostgreSQL.ListenPort)
	}
	password := string(g.PostgreSQL.Authentication.Replication.Password)
	if !strings.Contains(g.notes, `CREATE ROLE "tanist_replication"`) || strings.Contains(g.notes, password) {
		t.Errorf("the notes lack the SQL, or show the password:\n%s", g.notes)
	}
	// An empty member that starts first must not create another cluster.
	if second := mustGenerate(t, nil, "--generate-config", "--from", g.Path, "--name=node2"); !second.Bootstrap.Never {
		t.Errorf("the derived member may create a cluster:\n%s", second.text)
	}
}

// checkServerRoles checks that roles are created only on request, and never altered.
func checkServerRoles(t *testing.T, server *pgtest.Cluster, args []string) {
	t.Helper()
	const hashes = "select string_agg(rolpassword, ' ' order by rolname) from pg_authid where rolname like 'tanist%'"
	if got := server.Query(t, hashes); got != "" {
		t.Fatal("roles were created without --create-roles")
	}
	args = append(args, "--create-roles")
	server.Query(t, "revoke connect on database postgres from public")
	server.Query(t, "alter system set password_encryption = md5")
	server.Query(t, "select pg_reload_conf()::text")
	file := mustGenerate(t, nil, args...)
	file.checkHas(t, `"tanist_replication" all md5`) // a changed password would get that hash
	roles := file.PostgreSQL.Authentication
	before := server.Query(t, hashes)
	const mayRewind = "select (has_function_privilege('tanist_rewind', 'pg_read_binary_file(text)', 'execute') " +
		"and has_database_privilege('tanist_rewind', 'postgres', 'connect'))::text"
	if strings.Count(before, "SCRAM-SHA-256") != 2 || server.Query(t, mayRewind) != "true" {
		t.Errorf("the roles are incomplete: %s", before)
	}
	_, _, err := runGenerator(t, nil, args...)
	if err == nil || !strings.Contains(err.Error(), "PATRONI_REPLICATION_PASSWORD") {
		t.Errorf("a role with an unknown password: %v", err)
	}
	mustGenerate(t, []string{
		"PATRONI_REPLICATION_PASSWORD=" + string(roles.Replication.Password),
		"PATRONI_REWIND_PASSWORD=" + string(roles.Rewind.Password),
	}, args...).checkHas(t, "password: "+string(roles.Rewind.Password))
	if server.Query(t, hashes) != before {
		t.Error("a role that existed was altered")
	}
}
