package instance

import (
	"errors"
	"maps"
	"os"
	"testing"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
)

// TestLocalFilesOutliveCopies: a read-only key, a link to a certificate and a linked pg_wal are as
// before after a rewind, and after a clone by a later agent that has wiped once more. So are the
// member's logs and core files, its keytab, and from version 19 on pg_hosts.conf with its files.
//
//tier:newest
func TestLocalFilesOutliveCopies(t *testing.T) {
	cfg, elsewhere := testConfig(t, needServer(t), "a"), t.TempDir()
	cfg.Settings.Parameters["wal_keep_size"] = "128MB"
	a := newPrimary(t, cfg)
	b := standbyOf(t, a, "b")
	b.mustRun(postgres.Task{Kind: postgres.TaskPromote})
	b.mustRun(postgres.Task{Kind: postgres.TaskCheckpoint})
	a.sql("CREATE TABLE public.lost (n int)")
	a.mustRun(postgres.Task{Kind: postgres.TaskStop})

	at := a.data.Under
	mustWrite(t, b.data.Under("server.key"), "of b")
	mustWrite(t, b.data.Under("server.crt"), "of b")
	mustWrite(t, elsewhere+"/cert", "of a")
	if err := errors.Join(os.WriteFile(
		at("server.key"), []byte("of a"), 0o400,
	), os.Symlink(elsewhere+"/cert", at("server.crt")),
		os.Rename(at("pg_wal"), cfg.DataDir+"-wal"), os.Symlink(cfg.DataDir+"-wal", at("pg_wal"))); err != nil {
		t.Fatal(err)
	}
	logs := []string{"log/postgresql.log", "var/logs/postgresql.csv", "core.1234"}
	for _, name := range logs {
		mustWrite(t, at(name), "of a")
		mustWrite(t, b.data.Under(name), "of b")
	}
	mustWrite(t, b.data.Under("log/later.log"), "of b")
	settings := "ssl = on\nlog_directory = 'var/logs'\nkrb_server_keyfile = 'FILE:keytab'\n"
	own := map[string]string{"keytab": "of a"}
	if a.data.Major() >= 19 {
		settings += "ssl_sni = on\n"
		mustWrite(t, b.data.Under("sni/hosts/b.conf"), "of b")
		maps.Copy(own, map[string]string{
			"pg_hosts.conf": "include sni/all.conf\n* server.crt server.key \"\" \"echo secret\"\n",
			"sni/all.conf":  "include_dir hosts\n", "sni/hosts/a.conf": `@names "sni/a 1.crt" a.key ca.crt`,
			"sni/hosts/names": "a.test", "sni/a 1.crt": "of a", "a.key": "of a", "ca.crt": "of a",
		})
	}
	for name, text := range own {
		mustWrite(t, at(name), text)
		mustWrite(t, b.data.Under(name), "of b")
	}
	check := func(after string) {
		t.Helper()
		if disk.SurelyExists(at("sni/hosts/b.conf")) {
			t.Errorf("after the %s: pg_hosts.conf includes a file of the source", after)
		}
		for name, want := range own {
			if got, err := os.ReadFile(at(name)); string(got) != want {
				t.Errorf("after the %s: %s has %q, %v", after, name, got, err)
			}
		}
		for _, name := range logs {
			if log, err := os.ReadFile(at(name)); string(log) != "of a" {
				t.Errorf("after the %s: %s has %q, %v", after, name, log, err)
			}
		}
		if disk.SurelyExists(at("log/later.log")) || disk.SurelyExists(a.data.Beside(".own-logs")) {
			t.Errorf("after the %s: logs of the source, or logs beside the data directory, are left", after)
		}
		key, _ := os.ReadFile(at("server.key"))
		cert, _ := os.ReadFile(at("server.crt"))
		link, _ := os.Readlink(at("server.crt"))
		wal := a.data.LinkedWAL()
		if string(key) != "of a" || string(cert) != "of a" || link == "" || wal != cfg.DataDir+"-wal" {
			t.Fatalf("after the %s: key %q, certificate %q in %q, WAL in %q", after, key, cert, link, wal)
		}
	}
	// each copy undoes it, so no server reads the files
	useTLS := func() { mustWrite(t, at("postgresql.auto.conf"), settings) }

	useTLS()
	a.mustRun(postgres.Task{Kind: postgres.TaskRewind, Upstream: b.upstream()})
	check("rewind")

	useTLS()
	a.mustRun(postgres.Task{Kind: postgres.TaskWipe})
	a.detach()
	a = newNode(t, cfg)
	a.mustRun(postgres.Task{Kind: postgres.TaskWipe})
	a.mustRun(postgres.Task{Kind: postgres.TaskClone, Upstream: b.upstream()})
	check("clone")

	a.mustRun(postgres.Task{Kind: postgres.TaskStart, Upstream: b.upstream()})
	if disk.SurelyExists(a.data.Beside(".local-files")) {
		t.Error("a copy of the key stays beside the data directory")
	}
}
