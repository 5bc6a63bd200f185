package config

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/internal/testing/testcert"
)

// Validation refuses options with which no connection can work. A start only warns about them.
func TestLoginsThatCannotWork(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("HOME", dir)
	ca, err := testcert.New(dir, "ca")
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"good", "open"} {
		if _, err := ca.Issue(name); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Chmod(dir+"/open.key", 0o644); err != nil {
		t.Fatal(err)
	}
	for options, want := range map[string]string{
		"sslmode: verify-full, sslrootcert: @ca.crt, sslcert: @good.crt, sslkey: @good.key": "",

		"sslmode: require, sslrootcert: @none, sslcert: @none": "",
		"gssencmode: require":                                     "replication.gssencmode: cannot be require",
		"sslmode: disable, channel_binding: require":              "replication.channel_binding: needs TLS",
		"sslnegotiation: direct":                                  "replication.sslnegotiation: direct needs",
		"sslmode: require, sslrootcert: system":                   "replication.sslrootcert: system needs",
		"sslmode: verify-ca":                                      "replication.sslmode: verify-ca needs",
		"sslmode: verify-ca, sslrootcert: @none":                  "replication.sslrootcert: read CA",
		"sslmode: verify-ca, sslrootcert: @ca.crt, sslcrl: @none": "replication.sslcrl: ",
		"sslcert: @good.crt, sslkey: @open.key":                   "does not match",
		"sslcert: @open.crt, sslkey: @open.key":                   "replication.sslkey: libpq refuses",
	} {
		role := "username: repl, " + strings.ReplaceAll(options, "@", dir+"/")
		cfg := mustLoad(t, strings.Replace(minimal, "username: repl", role, 1))
		_, err := cfg.Validate(Checks{Logins: true})
		if (err == nil) != (want == "") || !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: the check says %v, want %q", options, err, want)
		}
		warnings, err := cfg.Validate(Checks{Files: true})
		if err != nil || !strings.Contains(fmt.Sprint(warnings), want) {
			t.Errorf("%s: a start says %v and %v, want the warning %q", options, err, warnings, want)
		}
	}
}

func TestRoleThatIsDefinedTwice(t *testing.T) {
	const roles = "postgresql: {authentication: {superuser: {username: a, password: x}, replication: "
	for text, want := range map[string]string{
		roles + "{username: a, password: y}}}":                            "same role as superuser",
		roles + "{username: b}}}\nbootstrap: {users: {b: {password: y}}}": "bootstrap.users.b: is skipped",
	} {
		if _, warnings, err := loadWithEnv(text); err != nil || !strings.Contains(fmt.Sprint(warnings), want) {
			t.Errorf("%s: %v, %v", text, warnings, err)
		}
	}
}
