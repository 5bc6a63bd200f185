package redact

import (
	"regexp"
	"strings"
)

// Stars stand for a secret.
const Stars = "***"

// secretWord matches the names of options, variables and settings that hold a secret.
const secretWord = `(?:[\w.-]*(?:passw|passphrase|secret|token|credential)[\w.-]*|` +
	`(?:[\w.-]*[_.-]|ssh)?(?:pass|pwd)|[\w.-]*\w(?:[_.-]key)|[\w.-]*(?:api|access|account)key)`

// valueWord matches one word of a shell command, a connection string or a line of pg_hba.conf.
const valueWord = `(?:"(?:[^"\\]|\\.)*"|'(?:[^'\\]|\\.)*'|\\.|\S)+`

var (
	secretName = regexp.MustCompile(`(?i)^` + secretWord + `$`)
	// harmlessName matches settings of PostgreSQL that are about secrets, and hold none.
	harmlessName = regexp.MustCompile(
		`(?i)^(password_encryption|passwordcheck\..*|md5_password_warnings|.*_supports_reload)$`)
	// secretForms have the part that is kept as their first group, and the secret as their second.
	secretForms = []*regexp.Regexp{
		regexp.MustCompile(`(?i)("-*` + secretWord + `\s*=\s*)([^"]+)`),
		regexp.MustCompile(`(?i)('-*` + secretWord + `\s*=\s*)([^']+)`),
		regexp.MustCompile(`(?i)((?:^|[^\w.'"-])` + secretWord + `\s*=\s*)(` + valueWord + `)`),
		regexp.MustCompile(`(?i)((?:^|\s)-` + secretWord + `\s+)([^\s"'-]\S*|"[^"]*"|'[^']*')`),
		regexp.MustCompile(`(?i)(\bsshpass\s+-p\s*|\bcurl\b.*\s(?:-u|--user)\s+)(` + valueWord + `)`),
		regexp.MustCompile(`(?i)(["'](?:authorization|` + secretWord + `):\s*)([^"']+)`),
		regexp.MustCompile(`(://)([^/\s]+)@`),
		// In pg_hba.conf a comma or a space splits a password, and PostgreSQL quotes the rest.
		regexp.MustCompile(`(option not in name=value format: |unrecognized authentication option name: )(.+)`),
		regexp.MustCompile(`(could not parse RADIUS secret list )(.+)`),
	}
)

// SecretName reports whether a setting or an option of this name holds a secret.
func SecretName(name string) bool {
	return secretName.MatchString(name) && !harmlessName.MatchString(name)
}

// Text replaces named secrets by Stars in a command, a connection string, a line of pg_hba.conf or
// a message. It finds NAME=VALUE, --NAME VALUE, HTTP headers and the login in a URL. It does not
// find an unnamed secret: see Command.
func Text(text string) string {
	if !mayContainSecret(text) {
		return text
	}
	for _, form := range secretForms {
		text = form.ReplaceAllStringFunc(text, func(match string) string {
			parts := form.FindStringSubmatch(match)
			if parts == nil {
				return Stars
			}
			// Punctuation belongs to the sentence that quotes the secret.
			secret := strings.TrimRight(parts[2], ".,:;)")
			return parts[1] + Stars + match[len(parts[1])+len(secret):]
		})
	}
	return text
}

// mayContainSecret is a quick check that skips the regular expressions for most texts.
func mayContainSecret(text string) bool {
	return strings.ContainsAny(text, `=@"'`) || strings.Contains(text, " -") || strings.HasPrefix(text, "-")
}

// Command returns the program of a command, with Stars in the place of its arguments: any of them
// may be a secret.
func Command(command string) string {
	words := strings.Fields(command)
	switch {
	case len(words) == 0:
		return command
	case strings.Contains(words[0], "="): // a variable for the program
		return Stars
	case len(words) == 1:
		return words[0]
	}
	return words[0] + " " + Stars
}
