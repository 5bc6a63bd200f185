package document

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"github.com/tanist-ha/tanist/internal/output/redact"
)

// hiddenKeys hold secrets, themselves or in what is below them.
var hiddenKeys = []string{
	"authentication", "auth", "password", "keyfile_password", "key_password", "sslpassword", "token", "auth_data", "set_acls",
	"http_extra_headers", "https_extra_headers", "users", "parameters", "recovery_conf", "pg_hba", "static_fields",
}

// hiddenParts are what people call secrets in sections of their own, such as those of a replica
// method.
var hiddenParts = []string{"passw", "secret", "token", "credential"}

// harmlessKeys are quoted although they stand below one of hiddenKeys.
var harmlessKeys = []string{"sslmode", "sslnegotiation", "gssencmode", "channel_binding"}

// storeSections are those of storeReaders.
var storeSections = []string{"etcd3", "etcd", "consul", "zookeeper", "exhibitor", "embedetcd"}

// Hidden reports whether what stands at path may be a secret. No message quotes such a value,
// whatever is wrong with it.
func Hidden(path []string) bool {
	if len(path) == 0 || slices.Contains(harmlessKeys, path[len(path)-1]) {
		return false
	}
	if len(path) == 1 && slices.Contains(storeSections, path[0]) {
		return true // a URL, perhaps with a password, in the place of the section
	}
	return slices.ContainsFunc(path, func(key string) bool {
		key = strings.ToLower(key)
		return slices.Contains(hiddenKeys, key) || slices.ContainsFunc(hiddenParts, func(part string) bool { return strings.Contains(key, part) })
	})
}

// Describe names a value for a message.
func (r *Reader) Describe(path []string, v any) string {
	if Hidden(path) {
		return KindOf(v)
	}
	raw, plain := r.Tree.written(path)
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

// secretInText finds assignments of secrets, as connection strings and commands have them.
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

// visible writes characters that nobody sees by their code points, so that a key in a message looks
// different from the right one.
func visible(text string) string {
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
