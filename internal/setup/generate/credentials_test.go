package generate

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/config"
)

// superuserAfterCopy returns the superuser of a new file whose kept file has these lines for it.
func superuserAfterCopy(t *testing.T, lines string, isDirectory bool) (config.Credentials, error) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "kept.yml")
	text := "scope: batman\npostgresql:\n  authentication:\n    superuser:\n      " + lines + "\n"
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	f, err := Founding(Options{Scope: "batman", Name: "node1", Address: "127.0.0.1"})
	if err != nil {
		t.Fatal(err)
	}
	if isDirectory {
		path = filepath.Dir(path)
	}
	if err := f.CopyCredentials(path); err != nil {
		return config.Credentials{}, err
	}
	cfg, _, err := f.Load(config.Checks{})
	if err != nil {
		t.Fatal(err)
	}
	return cfg.PostgreSQL.Authentication.Superuser, nil
}

func TestBlankCredentialsAreNotCopied(t *testing.T) {
	for _, line := range []string{
		"password:", "password: ~", "password: NULL", "password: ''", "password: # lost", "password_file:",
		"username:", `password: "null"`,
	} {
		for _, isDirectory := range []bool{false, true} {
			got, err := superuserAfterCopy(t, line, isDirectory)
			if err != nil || got.Username != "postgres" || len(got.Password) != len(newPassword()) {
				t.Errorf("%s: got %s with the password %s: %v", line, got.Username, string(got.Password), err)
			}
		}
	}
}

func TestCredentialsAreReadAsByAnAgent(t *testing.T) {
	for value, want := range map[string]string{
		"010": "8", "'010'": "010", "1.0e+20": "1e+20", "'on'": "on", "'0_'": "0_", "|\n        secret": "secret",
	} {
		if got, err := superuserAfterCopy(t, "password: "+value, false); err != nil || string(got.Password) != want {
			t.Errorf("%s: got %s, want %s: %v", value, string(got.Password), want, err)
		}
	}
	for _, value := range []string{"yes", "[a]", "{a: b}"} {
		_, err := superuserAfterCopy(t, "password: "+value, false)
		if err == nil || !strings.Contains(err.Error(), "kept.yml:5") {
			t.Errorf("%s: got %v, want a refusal with the line", value, err)
		}
	}
}

func TestBlankInTheEnvironmentGetsAPassword(t *testing.T) {
	f, err := Founding(Options{Scope: "batman", Name: "node1", Address: "127.0.0.1", Environ: []string{
		"PATRONI_CONFIGURATION={site: , postgresql: {authentication: {superuser: {password: }}}}",
	}})
	if err != nil {
		t.Fatal(err)
	}
	if password, site := f.text(roles+"superuser.password"), f.text("site"); len(password) < 20 || site != "" {
		t.Errorf("the password is %q, and the site %q", password, site)
	}
}
