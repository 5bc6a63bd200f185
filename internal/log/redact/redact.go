// Package redact removes secrets from the text of errors and log lines.
package redact

import "strings"

// Address hides the possible secrets in a server address: the user, the password and the query.
// text need not be a valid URL. Everything before the last @ counts as user and password.
func Address(text string) string {
	scheme, rest, ok := strings.Cut(text, "://")
	if !ok {
		scheme, rest = "", text
	} else {
		scheme += "://"
	}
	rest, _, query := strings.Cut(rest, "?")
	if i := strings.LastIndex(rest, "@"); i >= 0 {
		rest = "xxxxx" + rest[i:]
	} else if query && strings.Contains(text, "@") {
		rest = "xxxxx" // a question mark in a password: nothing before the @ is known to be harmless
	}
	if query {
		rest += "?xxxxx"
	}
	return scheme + rest
}
