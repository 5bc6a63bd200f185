package hba

import (
	"errors"
	"regexp"
	"slices"
	"strings"
)

var (
	option = regexp.MustCompile(`^([a-z_]+=)(.*)$`)
	// anotherOption tells several options in one word from a value such as "cn=pg, dc=acme".
	anotherOption = regexp.MustCompile(`\s(ldap\w+|radius\w+|pam\w+|client\w+|\w+_realm|map)=`)
)

// Join makes a rule of the words of a command line, and restores the double quotes that the shell
// has removed from a pasted rule.
func Join(words []string) string {
	const shortestRule = 4 // with fewer words, one of them has several fields
	words = slices.Clone(words)
	isByField := len(words) >= shortestRule && !strings.ContainsAny(words[0], " \t")
	for i, word := range words {
		switch found := option.FindStringSubmatch(word); {
		case strings.Contains(word, `"`):
		case isByField && (i == 1 || i == 2): // databases and users
			names := strings.Split(word, ",")
			for n, name := range names {
				names[n] = quoteIfNeeded(strings.TrimSpace(name))
			}
			words[i] = strings.Join(names, ",")
		case found != nil && !anotherOption.MatchString(word):
			words[i] = found[1] + quoteIfNeeded(found[2])
		}
	}
	return strings.Join(words, " ")
}

func quoteIfNeeded(text string) string {
	if tokenEnd(text) < len(text) {
		return `"` + text + `"`
	}
	return text
}

// CheckQuotes fails if PostgreSQL would accept line, but drop or swallow a part of it. The error
// quotes nothing, because that part is often a password.
func CheckQuotes(line string) error {
	inQuotes := false
	for at, c := range []byte(line) {
		switch {
		case c == '"':
			inQuotes = !inQuotes
		case c != '#' || inQuotes:
		case at > 0 && line[at-1] != ' ' && line[at-1] != '\t':
			return errors.New("the rule has a # inside a word, and PostgreSQL would ignore all that follows")
		default:
			return nil
		}
	}
	if inQuotes {
		return errors.New("the rule has a double quote that is not closed")
	}
	return nil
}

// IsRule returns a test for the lines that equal rule, apart from spaces, comments and needless
// quotes.
func IsRule(rule string) func(line string) bool {
	want := split(rule)
	isSameField := func(a, b Field) bool { return slices.EqualFunc(a, b, isSameToken) }
	return func(line string) bool {
		lines := Lines(line)
		return len(lines) == 1 && slices.EqualFunc(split(lines[0]), want, isSameField)
	}
}

// keyword matches what quotes turn into a plain name.
var keyword = regexp.MustCompile(`^(all|replication|same(user|role|group|host|net)|[+@].*)$`)

func isSameToken(a, b Token) bool {
	return a.Text() == b.Text() && (a.quoted() == b.quoted() || !keyword.MatchString(a.Text()))
}
