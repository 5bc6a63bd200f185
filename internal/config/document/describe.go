package document

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"github.com/tanist-ha/tanist/internal/log/redact"
)

// secretKeys hold secrets, in their own value or in nested ones.
var secretKeys = []string{
	"authentication", "auth", "password", "keyfile_password", "key_password", "sslpassword", "token",
	"auth_data", "set_acls", "http_extra_headers", "https_extra_headers", "users", "parameters",
	"recovery_conf", "pg_hba", "static_fields", "tls",
}

// secretKeyParts mark a key as a secret in user-defined sections, such as those of a replica
// method.
var secretKeyParts = []string{"passw", "secret", "token", "credential"}

// harmlessKeys may be quoted in messages even below one of secretKeys.
var harmlessKeys = []string{"sslmode", "sslnegotiation", "gssencmode", "channel_binding", "allow_plain"}

// storeSections are the sections of the stores that package config reads.
var storeSections = []string{"etcd3", "etcd", "consul", "zookeeper", "exhibitor", "embedetcd", "kubernetes"}

// MayBeSecret reports whether the value at path may be a secret. No message ever quotes such a
// value.
func MayBeSecret(path []string) bool {
	if len(path) == 0 || slices.Contains(harmlessKeys, path[len(path)-1]) {
		return false
	}
	if len(path) == 1 && slices.Contains(storeSections, path[0]) {
		return true // a URL, perhaps with a password, in the place of the section
	}
	return slices.ContainsFunc(path, func(key string) bool {
		key = strings.ToLower(key)
		return slices.Contains(secretKeys, key) ||
			slices.ContainsFunc(secretKeyParts, func(part string) bool { return strings.Contains(key, part) })
	})
}

// Describe names a value for a message.
func (r *Reader) Describe(path []string, v any) string {
	if MayBeSecret(path) {
		return KindOf(v)
	}
	raw, plain := r.Tree.rawScalar(path)
	switch v := v.(type) {
	case bool:
		if !plain {
			raw = OnOff(v)
		}
		return "the boolean " + raw
	case int64, float64:
		if !plain {
			raw = Text(v)
		}
		return "the number " + raw
	case string:
		return describeText(v)
	}
	return KindOf(v)
}

// secretInText matches the assignment of a secret in a connection string or a command.
var secretInText = regexp.MustCompile(`(?i)(passw|passphrase|secret|token|credential)[a-z_]*\s*[=:]`)

// describeText quotes a text, without what looks like a secret.
func describeText(text string) string {
	if secretInText.MatchString(text) {
		return "text"
	}
	if strings.Contains(text, "@") {
		text = redact.Address(text)
	}
	if runes := []rune(text); len(runes) > 60 {
		text = string(runes[:60]) + "…"
	}
	return fmt.Sprintf("the text %q", text)
}

// KindOf names the type of a value without showing the value.
func KindOf(v any) string {
	switch v.(type) {
	case nil:
		return "empty"
	case bool:
		return "a boolean"
	case int64, float64:
		return "a number"
	case string:
		return "text"
	case []any:
		return "a list"
	}
	return "a mapping"
}

// escapeInvisible replaces invisible characters by their code points, so that a wrong key in a
// message looks different from the right one.
func escapeInvisible(text string) string {
	var b strings.Builder
	for _, c := range text {
		if c == ' ' || unicode.IsGraphic(c) && !unicode.IsSpace(c) {
			b.WriteRune(c)
		} else {
			fmt.Fprintf(&b, "<U+%04X>", c)
		}
	}
	return b.String()
}
