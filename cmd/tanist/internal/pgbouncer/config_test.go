package pgbouncer

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

const validConfig = `members: [http://127.0.0.1:1]
pgbouncer:
  console: host=127.0.0.1 port=1 user=pgbouncer password=secret
  file: /databases.ini
  databases:
    app: pool_size=5
    my-app:
`

func load(t *testing.T, text string) (*Config, error) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "tanist.yml")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return Load(path)
}

func TestInvalidConfig(t *testing.T) {
	for _, tc := range []struct{ old, new, want string }{
		{validConfig, "", "no members"},
		{"file:", "fiel:", "line 4: unknown key fiel"},
		{"/databases.ini", "databases.ini", "absolute path"},
		{"port=1", "port=x", "pgbouncer.console"},
		{"pool_size=5", "host = x", "leave out host and port"},
		{"my-app", `"*"`, "name each one"},
		{"my-app", "a;b", "want a name"},
		{"members:", "hold_timeout: -1\nmembers:", "line 1"},
	} {
		_, err := load(t, strings.Replace(validConfig, tc.old, tc.new, 1))
		if err == nil || !strings.Contains(err.Error(), tc.want) || strings.Contains(err.Error(), "secret") {
			t.Errorf("with %q: got %v, want %s", tc.new, err, tc.want)
		}
	}
}

func TestDatabasesFile(t *testing.T) {
	cfg, err := load(t, validConfig)
	if err != nil {
		t.Fatal(err)
	}
	cfg.file = filepath.Join(t.TempDir(), "databases.ini")
	for _, want := range []bool{true, false} {
		if changed, err := writeDatabases(cfg, "db1", "5432"); changed != want || err != nil {
			t.Errorf("changed: %v, %v; want %v", changed, err, want)
		}
	}
	if _, err := writeDatabases(cfg, "db1 user=x", "5432"); err == nil {
		t.Error("a host with a space was written")
	}
	want := fileHeader + "[databases]\napp = host=db1 port=5432 pool_size=5\nmy-app = host=db1 port=5432\n"
	if got, _ := os.ReadFile(cfg.file); string(got) != want || checkWritable(cfg.file) != nil {
		t.Errorf("the file is refused (%v), or has:\n%s", checkWritable(cfg.file), got)
	}
	if err := os.WriteFile(cfg.file, []byte("[pgbouncer]\n"), 0o600); err != nil || checkWritable(cfg.file) == nil {
		t.Errorf("a file of the user's would be replaced (%v)", err)
	}
}
