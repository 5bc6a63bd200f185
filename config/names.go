package config

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/synchronous"
	"github.com/tanist-ha/tanist/internal/config/document"
)

// quotePairs are quotes that a shell, an env file or a word processor leaves around a value.
var quotePairs = []string{`""`, "''", "“”", "„“", "‘’", "``"}

// isQuoted reports whether text is enclosed in quotes.
func isQuoted(text string) bool {
	runes := []rune(text)
	if len(runes) < 2 {
		return false
	}
	ends := string([]rune{runes[0], runes[len(runes)-1]})
	return slices.Contains(quotePairs, ends)
}

// checkNames refuses names that make a cluster or a member look like another one. Spaces within a
// scope and all letters are allowed, because existing clusters use them. A node that already has
// data only gets a warning, and keeps its name.
func (c *Config) checkNames(r *document.Reader) {
	refuse := r.Fail
	if c.hasData() {
		refuse = r.Warn
	}
	if err := dcs.CheckScope(c.Scope); err != nil && c.Scope != "" {
		r.Fail(keyPath("scope"), err.Error(), "choose another")
	}
	for _, n := range []struct{ key, value, never string }{
		{"scope", c.Scope, ""}, {"name", c.Name, "/ "}, {"namespace", c.Namespace, ""}, {"site", c.Site, ""},
	} {
		p, what := keyPath(n.key), document.DescribeInvisible(n.value)
		switch {
		case what != "":
			refuse(p, "holds "+what,
				"retype the value: the character makes it a different "+n.key+" that looks the same")
		case isQuoted(n.value):
			refuse(p, "has quotes around it that belong to the value: "+n.value,
				"remove them; docker's env files, for example, keep quotes")
		case strings.TrimSpace(n.value) != n.value:
			refuse(p, fmt.Sprintf("%q begins or ends with a space", n.value), "remove it")
		case strings.ContainsAny(n.value, n.never):
			r.Fail(p, fmt.Sprintf("%q contains a slash or a space", n.value),
				"it becomes part of keys in the DCS: use letters, digits, - and _")
		case n.key == "name" && n.value != reservedMemberName && synchronous.NameProblem(n.value) != "":
			refuse(p,
				fmt.Sprintf("%q can never be a synchronous standby: %s", n.value, synchronous.NameProblem(n.value)),
				"use letters, digits, - and _")
		}
	}
}

// hasData reports whether the data directory holds a cluster.
func (c *Config) hasData() bool {
	if c.PostgreSQL.DataDir == "" {
		return false
	}
	_, err := os.Stat(filepath.Join(c.PostgreSQL.DataDir, "PG_VERSION"))
	return err == nil
}
