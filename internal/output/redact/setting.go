package redact

import "regexp"

// NotShown stands for a value that may hold a secret.
const NotShown = "(not shown)"

// secret finds what connection strings, commands and names of settings call a secret, and users
// with passwords in a URL.
var secret = regexp.MustCompile(`(?i)pass|secret|token|credential|(access|api|private)[-_ ]?key|://[^/\s]*@`)

// Setting returns the value of a setting of PostgreSQL that may be any text, or NotShown.
func Setting(name, value string) string {
	if value != "" && (secret.MatchString(name) || secret.MatchString(value)) {
		return NotShown
	}
	return value
}
