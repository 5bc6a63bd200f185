package patroni

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/config"
	"github.com/tanist-ha/tanist/ha"
)

// Each reload lists all keys that need a restart, including those of earlier reloads. A key that
// was changed back is no longer listed.
func TestReloadListsKeysThatNeedRestart(t *testing.T) {
	name := filepath.Join(t.TempDir(), "p.yml")
	write := func(database, allowed string) {
		text := "scope: s\nname: n\netcd3: {host: 10.0.0.9}\n" +
			"restapi: {listen: 10.0.0.1:8008, allowlist: [" + allowed + "]}\n" +
			"postgresql: {listen: 10.0.0.1:5432, data_dir: /data, database: " + database + ",\n" +
			"  authentication: {superuser: {username: a}, replication: {username: b}}}\n"
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write("one", "10.0.0.1")
	from := config.Options{Path: name}
	cfg, _, err := config.Load(from)
	if err != nil {
		t.Fatal(err)
	}
	live := newLiveConfig(from, cfg)
	for _, step := range []struct{ database, allowed, pending string }{
		{"two", "10.0.0.1", "postgresql.database"},
		{"two", "10.0.0.2", "postgresql.database"},
		{"one", "10.0.0.2", ""},
	} {
		write(step.database, step.allowed)
		if _, pending, _, err := live.reload(); err != nil || strings.Join(pending, " ") != step.pending {
			t.Errorf("%+v: %v, %v", step, pending, err)
		}
	}
}

// The REST API keeps its credentials when a reload finds invalid ones.
func TestReloadKeepsCredentials(t *testing.T) {
	name := filepath.Join(t.TempDir(), "p.yml")
	write := func(auth string) {
		text := "scope: s\nname: n\netcd3: {host: 10.0.0.9}\nrestapi: {listen: 10.0.0.1:8008, " + auth + "}\n" +
			"postgresql: {listen: 10.0.0.1:5432, data_dir: /data, " +
			"authentication: {superuser: {username: a}, replication: {username: b}}}\n"
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write("authentication: {username: admin, password: secret}")
	from := config.Options{Path: name}
	cfg, _, err := config.Load(from)
	if err != nil {
		t.Fatal(err)
	}
	live := newLiveConfig(from, cfg)
	for _, auth := range []string{
		"authentication: {username: admin}",
		"authentication: {username: admin, password: [secret]}",
		"auth: admin",
	} {
		write(auth)
		_, _, _, err := live.reload()
		if err == nil || !strings.Contains(err.Error(), "restapi.auth") || live.cfg != cfg {
			t.Errorf("%s: %v", auth, err)
		}
	}
}

// A reload must not undo a change of the dynamic configuration that the node reads meanwhile.
func TestReloadKeepsAConcurrentChange(t *testing.T) {
	name := filepath.Join(t.TempDir(), "p.yml")
	text := "scope: s\nname: n\netcd3: {host: 10.0.0.9}\nrestapi: {listen: 10.0.0.1:8008}\n" +
		"postgresql: {listen: 10.0.0.1:5432, data_dir: /data}\n"
	if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	cfg, _, err := config.Load(config.Options{Path: name})
	if err != nil {
		t.Fatal(err)
	}
	live := newLiveConfig(config.Options{Path: name}, cfg)
	var inForce ha.Settings
	err = live.deliver(func(s ha.Settings) error {
		_, err := live.Parse([]byte(`{"ttl":77}`)) // the node gets this first
		inForce = s
		return err
	})
	if err != nil || inForce.TTL != 77*time.Second {
		t.Errorf("ttl %v, %v", inForce.TTL, err)
	}
}

// A program that wraps Node.Parse, for example to set a tag, keeps its change over a reload.
func TestReloadCallsTheProgramsParse(t *testing.T) {
	cfg, _, err := config.Load(config.Options{Environ: []string{"PATRONI_SCOPE=s"}})
	if err != nil {
		t.Fatal(err)
	}
	live, isBarred := newLiveConfig(config.Options{}, cfg), false
	parse := live.useParse(func(raw []byte) (ha.Settings, error) {
		s, err := live.Parse(raw)
		s.Tags.NoFailover = isBarred
		return s, err
	})
	inForce, err := parse([]byte(`{"ttl":77}`))
	if err != nil {
		t.Fatal(err)
	}
	isBarred = true
	err = live.deliver(func(s ha.Settings) error { inForce = s; return nil })
	if err != nil || !inForce.Tags.NoFailover || inForce.TTL != 77*time.Second {
		t.Errorf("tags %+v, ttl %v, %v", inForce.Tags, inForce.TTL, err)
	}
}

// A reload reads the file of a password again, and keeps the last password while the file is empty.
//
//evidence:wrong-setting
func TestReloadReadsPasswordFiles(t *testing.T) {
	file := filepath.Join(t.TempDir(), "password")
	from := config.Options{Environ: []string{"PATRONI_CONFIGURATION=scope: s\nname: n\netcd3: {host: 10.0.0.9}\n" +
		"restapi: {listen: 10.0.0.1:8008}\npostgresql: {listen: 10.0.0.1:5432, data_dir: /data, " +
		"authentication: {superuser: {username: a}, replication: {username: b, password_file: " + file + "}}}\n"}}
	var live *liveConfig
	for _, step := range []struct{ content, want string }{{"one\n", "one"}, {"two\n", "two"}, {"", "two"}} {
		if err := os.WriteFile(file, []byte(step.content), 0o600); err != nil {
			t.Fatal(err)
		}
		if live == nil {
			cfg, _, err := config.Load(from)
			if err != nil {
				t.Fatal(err)
			}
			live = newLiveConfig(from, cfg)
		}
		_, pending, _, err := live.reload()
		got := passwords(live.current().PostgreSQL.Authentication)["b"]
		if got != step.want || len(pending) > 0 || (err != nil) != (step.content == "") {
			t.Errorf("%+v: %q, %v, %v", step, got, pending, err)
		}
	}
}
