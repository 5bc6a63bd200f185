package config

import (
	"fmt"
	"strings"
	"testing"
)

// Each place for a secret gets the same mistyped values. No message may repeat them.
func TestNoMessageQuotesASecret(t *testing.T) {
	places := map[string]string{ // each in a section of its own, so that a file may have it twice
		"superuser":        "postgresql: {listen: 10.0.0.1, authentication: {superuser: {username: a, password: %s}}}",
		"role in short":    "postgresql: {authentication: {superuser: %s}}",
		"roles in short":   "postgresql: {authentication: %s}",
		"layout of old":    "postgresql: {superuser: {username: a, password: %s}}",
		"key of a client":  "postgresql: {authentication: {replication: {username: a, sslpassword: %s}}}",
		"REST":             "restapi: {authentication: {username: a, password: %s}}",
		"REST, all of it":  "restapi: {authentication: %s}",
		"REST in short":    "restapi: {auth: %s}",
		"REST, key":        "restapi: {keyfile_password: %s}",
		"REST, headers":    "restapi: {http_extra_headers: %s}",
		"tool":             "ctl: {authentication: {username: a, password: %s}, keyfile_password: %[1]s}",
		"etcd":             "etcd3: {host: a, username: a, password: %s}",
		"etcd, short":      "etcd3: %s",
		"consul":           "consul: {host: a, token: %s}",
		"zookeeper":        "zookeeper: {hosts: [a], auth_data: {digest: %s}}",
		"zookeeper, short": "zookeeper: {hosts: [a], auth_data: %s}",
		"user":             "bootstrap: {users: {admin: {password: %s}}}",
		"users":            "bootstrap: {users: %s}",
		"parameter":        "postgresql: {parameters: {primary_conninfo: %s}}",
		"parameters":       "postgresql: {parameters: %s}",
		"dynamic":          "bootstrap: {dcs: {postgresql: {parameters: {a.b: %s}}}}",
		"access rules":     "postgresql: {pg_hba: %s}",
		"static fields":    "log: {static_fields: %s}",
	}
	values := []string{
		`S3cret`, `"admin:S3cret"`, `"password=S3cret"`, `!S3cret`, `*S3cret`, `&S3cret`, `&S3cret x`,
		`!!int S3cret`, `!!map S3cret`, `[S3cret]`, `[[S3cret]]`, `{S3cret}`, `{x: {y: S3cret}}`,
		`"http://u:S3cret@h:1x"`, `0123456`, `12:34:56`, `12345678.90`, `0x12345`, `1_234_567`, `1e+23456`,
		`>S3cret`, `%%S3cret`, `"S3cret`, "`S3cret", `"S3cret\x00"`,
	}
	secrets := []string{
		"S3cret", "123456", "42798", "12:34", "45296", "12345678", "74565", "0x12345", "1_234", "1234567",
		"23456",
	}
	for name, place := range places {
		for _, value := range values {
			text := "scope: s\nname: n\n" + fmt.Sprintf(place, value) + "\n"
			if messages := allMessages(t, text); containsAny(secrets, messages) {
				t.Errorf("%s: %s\nis answered by\n%s", name, value, messages)
			}
		}
	}
}

// allMessages returns the errors, warnings and notices about a file.
func allMessages(t *testing.T, text string) string {
	t.Helper()
	c, warnings, err := load(t, text)
	messages := fmt.Sprintln(warnings, err)
	if c != nil {
		more, err := c.Validate(Checks{})
		s, dynamicErr := c.Dynamic(nil)
		messages += fmt.Sprintln(more, err, s.Notices, dynamicErr)
	}
	return messages
}

func containsAny(secrets []string, messages string) bool {
	for _, s := range secrets {
		if strings.Contains(messages, s) {
			return true
		}
	}
	return false
}
