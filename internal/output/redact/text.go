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

// word is a word of a shell, a connection string or a line of pg_hba.conf.
const word = `(?:"(?:[^"\\]|\\.)*"|'(?:[^'\\]|\\.)*'|\\.|\S)+`

var (
	secretName = regexp.MustCompile(`(?i)^` + secretWord + `$`)
	// harmlessName matches settings of PostgreSQL that are about secrets, and hold none.
	harmlessName = regexp.MustCompile(
		`(?i)^(password_encryption|passwordcheck\..*|md5_password_warnings|.*_supports_reload)$`)
	// secretForms have the part that is kept as their first group, and the secret as their second.
	secretForms = []*regexp.Regexp{
		regexp.MustCompile(`(?i)("-*` + secretWord + `\s*=\s*)([^"]+)`),
		regexp.MustCompile(`(?i)('-*` + secretWord + `\s*=\s*)([^']+)`),
		regexp.MustCompile(`(?i)((?:^|[^\w.'"-])` + secretWord + `\s*=\s*)(` + word + `)`),
		regexp.MustCompile(`(?i)((?:^|\s)-` + secretWord + `\s+)([^\s"'-]\S*|"[^"]*"|'[^']*')`),
		regexp.MustCompile(`(?i)(\bsshpass\s+-p\s*|\bcurl\b.*\s(?:-u|--user)\s+)(` + word + `)`),
		regexp.MustCompile(`(?i)(["'](?:authorization|` + secretWord + `):\s*)([^"']+)`),
		regexp.MustCompile(`(://)([^/\s]+)@`),
	}
)

// SecretName reports whether a setting or an option of this name holds a secret.
func SecretName(name string) bool {
	return secretName.MatchString(name) && !harmlessName.MatchString(name)
}

// Text returns a command, a connection string, a line of pg_hba.conf or a message with Stars in the
// place of what is named as a secret: NAME=VALUE, --NAME VALUE, an HTTP header, the login in a URL.
// A secret that nothing names is not found: see Command.
func Text(text string) string {
	if !mayName(text) {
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

// mayName saves the regular expressions for most texts.
func mayName(text string) bool {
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
