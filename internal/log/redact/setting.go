package redact

import "regexp"

// NotShown stands for a value that may hold a secret.
const NotShown = "(not shown)"

// secretPattern matches the words for secrets in connection strings, commands and names of
// settings, and the login in a URL.
var secretPattern = regexp.MustCompile(`(?i)pass|secret|token|credential|(access|api|private)[-_ ]?key|://[^/\s]*@`)

// Setting returns the value of a free-text PostgreSQL setting, or NotShown if it may hold a secret.
func Setting(name, value string) string {
	if value != "" && (secretPattern.MatchString(name) || secretPattern.MatchString(value)) {
		return NotShown
	}
	return value
}
