package redact_test

import (
	"testing"

	"github.com/tanist-ha/tanist/internal/log/redact"
)

func TestText(t *testing.T) {
	for text, want := range map[string]string{
		`ldap ldapbinddn="cn=x" ldapbindpasswd=B1 a=b`: `ldap ldapbinddn="cn=x" ldapbindpasswd=*** a=b`,

		`ldap ldapbindpasswd="a b" ldapport=1`:     `ldap ldapbindpasswd=*** ldapport=1`,
		`ldap "ldapbindpasswd=a b" ldapport=1`:     `ldap "ldapbindpasswd=***" ldapport=1`,
		`radius radiussecrets="""a b"",""c"""`:     `radius radiussecrets=***`,
		`host=a password = 'x\' y' port=1`:         `host=a password = *** port=1`,
		`A_SECRET_ACCESS_KEY=x PGPASSWORD=y wal-g`: `A_SECRET_ACCESS_KEY=*** PGPASSWORD=*** wal-g`,
		`--repo1-cipher-pass=x --repo1-s3-key=y`:   `--repo1-cipher-pass=*** --repo1-s3-key=***`,
		`notify --token x --api-key "a b" -v`:      `notify --token *** --api-key *** -v`,
		`sshpass -p x scp %p a:b`:                  `sshpass -p *** scp %p a:b`,
		`curl -u a:b https://c:d@e/%f`:             `curl -u *** https://***@e/%f`,
		`curl -H "Authorization: Bearer x" e`:      `curl -H "Authorization: ***" e`,
		`it ran --token=x; trying again`:           `it ran --token=***; trying again`,

		`authentication option not in name=value format: x;y`: `authentication option not in name=value format: ***`,
		`unrecognized authentication option name: "x"`:        `unrecognized authentication option name: ***`,
		`could not parse RADIUS secret list "x,"`:             `could not parse RADIUS secret list ***`,

		`host all all ::1/128 password`:               "",
		`password authentication failed for user "a"`: "",
		`host=a passfile=/b sslkey=/c`:                "",
		`pgbackrest --stanza=main archive-push %p`:    "",
		`pg_basebackup --no-password --dbname=a`:      "",
	} {
		if want == "" {
			want = text
		}
		if got := redact.Text(text); got != want || redact.Text(got) != got {
			t.Errorf("%s\nis shown as %s\nand then as %s\n       want %s", text, got, redact.Text(got), want)
		}
	}
}

func TestCommand(t *testing.T) {
	for command, want := range map[string]string{"": "", "/bin/a": "/bin/a", "a b c": "a ***", "A=b c": "***"} {
		if got := redact.Command(command); got != want {
			t.Errorf("%q is shown as %q, want %q", command, got, want)
		}
	}
}
