package pgbouncer

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/internal/files"
)

const validConfig = `members: [http://127.0.0.1:1]
pgbouncer:
  console: host=127.0.0.1 port=1 user=pgbouncer password=secret
  file: /databases.ini
  databases:
    app: pool_size=5
    my-app:
`

// load returns the warnings and the problems as one text.
func load(t *testing.T, text string) (cfg *Config, messages string, err error) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "tanist.yml")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	cfg, warnings, err := Load(path)
	return cfg, fmt.Sprint(warnings, err), err
}

func TestInvalidConfig(t *testing.T) {
	for _, tc := range []struct{ old, new, want string }{
		{validConfig, "", "the file is empty"},
		{validConfig, "name: a", "no members"},
		{"file:", "fiel:", "yml:4: pgbouncer.fiel: unknown key; did you mean file?"},
		{"/databases.ini", "databases.ini", "absolute path"},
		{"port=1", "port=x", "pgbouncer.console"},
		{"pool_size=5", "host = x", "leave out host and port"},
		{"pool_size=5", "pool_size 5", "yml:6: pgbouncer.databases.app: want settings such as"},
		{"pool_size=5", "password='secret", "want settings such as"},
		{"pool_size=5", "dbname=", "want settings such as"},
		{"pool_size=5", "pool_mode=transactions", "pool_mode must be one of"},
		{"my-app", `"*"`, "name each one"},
		{"my-app", "a;b", "want a name"},
		{"members:", "hold_timeout: -1\nmembers:", "yml:1: hold_timeout: must be between"},
		{"members:", "restapi: {username: a, password: *secret}\nmembers:", "put the text in quotes"},
		{"members:", "restapi: a:secret\nmembers:", "restapi: must be a mapping"},
		{"members:", strings.Repeat("#\n", files.Text) + "members:", "larger than the limit"},
	} {
		_, got, err := load(t, strings.Replace(validConfig, tc.old, tc.new, 1))
		if err == nil || !strings.Contains(got, tc.want) || strings.Contains(got, "secret") {
			t.Errorf("with %.60q: got %s, want %s", tc.new, got, tc.want)
		}
	}
}

func TestSettingsOfADatabase(t *testing.T) {
	for _, tc := range []struct{ settings, want string }{
		{"poolsize=5", "poolsize is not a setting of PgBouncer 1.24; did you mean pool_size?"},
		{"pool_size=2o", "pool_size is not a whole number"},
		{"dbname = a  connect_query='SET x = ''a host=b''' pool_mode=Session", "[] <nil>"},
	} {
		_, got, err := load(t, strings.Replace(validConfig, "pool_size=5", tc.settings, 1))
		if err != nil || !strings.Contains(got, tc.want) {
			t.Errorf("with %s: got %s, want %s", tc.settings, got, tc.want)
		}
	}
}

func TestSpellingsOfValues(t *testing.T) {
	for _, timeout := range []string{`7`, `"7"`, `7s`} {
		cfg, got, err := load(t, validConfig+"restapi: {username: no, password: 0123}\nhold_timeout: "+timeout)
		if err != nil {
			t.Fatal(got)
		}
		if r := cfg.Route; r.HoldTimeout != 7*time.Second || r.Username != "no" || r.Password != "0123" {
			t.Errorf("with %s: %+v", timeout, r)
		}
	}
}

func TestDatabasesFile(t *testing.T) {
	file := filepath.Join(t.TempDir(), "databases.ini")
	databases := map[string]string{"app": "pool_size=5", "my-app": ""}
	for _, want := range []bool{true, false} {
		if changed, err := writeDatabases(file, databases, "db1", "5432"); changed != want || err != nil {
			t.Errorf("changed: %v, %v; want %v", changed, err, want)
		}
	}
	if _, err := writeDatabases(file, databases, "db1 user=x", "5432"); err == nil {
		t.Error("a host with a space was written")
	}
	const want = "app = host=db1 port=5432 pool_size=5\nmy-app = host=db1 port=5432\n"
	if got, _ := os.ReadFile(file); string(got) != fileHeader+"[databases]\n"+want {
		t.Errorf("the file has:\n%s", got)
	}
	if err := writeLines(file, databaseLine(trialPrefix+"0", noPrimary, "1", "a=b")+want); err != nil {
		t.Fatal(err)
	}
	if lines, got, err := readDatabases(file); lines != want || !maps.Equal(got, databases) {
		t.Errorf("after an interrupted trial: %q, %v, %v", lines, got, err)
	}
	if err := os.WriteFile(file, []byte("[pgbouncer]\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, _, err := readDatabases(file); err == nil {
		t.Error("a file of the user's would be replaced")
	}
}
