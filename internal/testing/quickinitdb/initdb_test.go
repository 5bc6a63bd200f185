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

// TestCopiesAreClustersOfTheirOwn: the second cluster is copied. It starts, has its options, and
// another system identifier.
func TestCopiesAreClustersOfTheirOwn(t *testing.T) {
	if testing.Short() {
		t.Skip("starts PostgreSQL")
	}
	// this test may run under quickinitdb itself
	server, err := filepath.EvalSymlinks(filepath.Join(pgtest.BinDir(t), "postgres"))
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	bins, err := prepare(dir, []string{filepath.Dir(server)})
	if err != nil {
		t.Fatal(err)
	}
	seen := map[string]bool{}
	for range 2 {
		c := pgtest.Init(t, bins[0], "--data-checksums")
		c.Start(t)
		id, sums, _ := strings.Cut(c.Query(t, "SELECT system_identifier, current_setting('data_checksums') FROM pg_control_system()"), "|")
		if sums != "on" || seen[id] {
			t.Errorf("system identifier %s, data_checksums %s; seen before: %v", id, sums, seen)
		}
		seen[id] = true
	}
	if templates, err := os.ReadDir(filepath.Join(dir, "0", templateFolder)); err != nil || len(templates) != 1 {
		t.Errorf("there are %d templates, %v", len(templates), err)
	}
}

func TestWhatIsUnderstood(t *testing.T) {
	secret := filepath.Join(t.TempDir(), "secret")
	if err := os.WriteFile(secret, []byte("x"), 0o600); err != nil {
		t.Fatal(err)
	}
	key := func(args ...string) string {
		t.Helper()
		target, key, ok := understand(args)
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
	for _, args := range [][]string{{"--version"}, {"-D", "/data", "--waldir=/log"}, {"--pwfile=/missing", "-D", "/data"}, {"--encoding=UTF8"}} {
		if _, _, ok := understand(args); ok {
			t.Errorf("%q is not for a template", args)
		}
	}
}
