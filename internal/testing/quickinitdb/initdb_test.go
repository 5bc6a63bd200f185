package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/postgres/pgtest"
)

func TestMain(m *testing.M) {
	if filepath.Base(os.Args[0]) == "initdb" {
		main()
		return
	}
	pgtest.Main(m)
}

// The second cluster is a copy. It must start, have the requested options, and have another system
// identifier.
func TestCopiesAreIndependentClusters(t *testing.T) {
	if testing.Short() {
		t.Skip("starts PostgreSQL")
	}
	// This test may itself run under quickinitdb.
	server, err := filepath.EvalSymlinks(filepath.Join(pgtest.BinDir(t), "postgres"))
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	bins, err := prepareBinDirs(dir, []string{filepath.Dir(server)})
	if err != nil {
		t.Fatal(err)
	}
	seen := map[string]bool{}
	for range 2 {
		c := pgtest.Init(t, bins[0], "--data-checksums")
		c.Start(t)
		row := c.Query(t, "SELECT system_identifier, current_setting('data_checksums') FROM pg_control_system()")
		id, sums, _ := strings.Cut(row, "|")
		if sums != "on" || seen[id] {
			t.Errorf("system identifier %s, data_checksums %s; seen before: %v", id, sums, seen)
		}
		seen[id] = true
	}
	if templates, err := os.ReadDir(filepath.Join(dir, "0", templateFolder)); err != nil || len(templates) != 1 {
		t.Errorf("there are %d templates, %v", len(templates), err)
	}
}

func TestParseArgs(t *testing.T) {
	secret := filepath.Join(t.TempDir(), "secret")
	if err := os.WriteFile(secret, []byte("x"), 0o600); err != nil {
		t.Fatal(err)
	}
	key := func(args ...string) string {
		t.Helper()
		target, key, ok := parseArgs(args)
		if !ok || target != "/data" {
			t.Fatalf("%q: %q, %v", args, target, ok)
		}
		return key
	}
	same := key("-D", "/data", "--encoding=UTF8", "--pwfile="+secret)
	if got := key("--encoding=UTF8", "--pgdata=/data", "--pwfile", secret); got != same {
		t.Error("the same options in another spelling have another template")
	}
	if got := key("-D/data", "--encoding=LATIN1", "--pwfile="+secret); got == same {
		t.Error("other options have the same template")
	}
	for _, args := range [][]string{
		{"--version"},
		{"-D", "/data", "--waldir=/log"},
		{"--pwfile=/missing", "-D", "/data"},
		{"--encoding=UTF8"},
	} {
		if _, _, ok := parseArgs(args); ok {
			t.Errorf("%q must not use a template", args)
		}
	}
}
