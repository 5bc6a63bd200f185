package redact_test

import (
	"testing"

	"github.com/tanist-ha/tanist/internal/log/redact"
)

func TestSetting(t *testing.T) {
	for _, tc := range []struct {
		name, value string
		shown       bool
	}{
		{"archive_command", "pgbackrest --stanza=main archive-push %p", true},
		{"log_directory", "/var/log", true},
		{"ssl_key_file", "/etc/ssl/server.key", true},
		{"ssl_passphrase_command", "", true},
		{"ssl_passphrase_command", "echo x", false},
		{"primary_conninfo", "host=a password=x", false},
		{"archive_command", "AWS_SECRET_ACCESS_KEY=x wal-g wal-push %p", false},
		{"restore_command", "curl https://u:x@host/%f -o %p", false},
		{"my.api_key", "x", false},
	} {
		if got := redact.Setting(tc.name, tc.value); (got == tc.value) != tc.shown {
			t.Errorf("%s = %q is shown as %q", tc.name, tc.value, got)
		}
	}
}
