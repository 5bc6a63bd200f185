package layering

import (
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	// "safety 3.2", "safety 2.3, 2.4 and 4", "safety section 8", "safety sections 1 and 4", also
	// where a comment continues on the next line.
	citation = regexp.MustCompile(
		`\b[Ss]afety (?:(?:section|sections) )?(\d+(?:\.\d+)?(?:(?:, | and |, and )(?:section )?\d+(?:\.\d+)?)*)`)
	claimNumber  = regexp.MustCompile(`\d+(?:\.\d+)?`)
	claimHeading = regexp.MustCompile(`(?m)^(?:\*\*(\d+\.\d+)\*\*|##? (\d+)\.) `)
	bareCitation = regexp.MustCompile(`\((\d+(?:\.\d+)?(?:, \d+(?:\.\d+)?)*)(?:, [AC]\d+)*\)`)
	indexLink    = regexp.MustCompile(`\[(\d+)\. [^\]]+\]\(safety/([a-z]+\.md)`)
	functionLink = regexp.MustCompile("\\[`(?:(\\w+)\\.)?(\\w+)`\\]\\(\\.\\./\\.\\./([^)]+\\.go)\\)")
	assumption   = regexp.MustCompile(`(?m)^\*\*(A\d+)\. `)
	lineBreak    = regexp.MustCompile(`\n\s*(?://|#)?\s*`)
)

// numberedStatements returns the page in docs/internals/safety that has each section and each
// numbered statement.
func numberedStatements(t *testing.T) map[string]string {
	t.Helper()
	pageOf := map[string]string{}
	eachFile(t, func(name string) {
		if path.Dir(name) != "docs/internals/safety" {
			return
		}
		for _, m := range claimHeading.FindAllStringSubmatch(readFile(t, name), -1) {
			number := m[1] + m[2]
			if other := pageOf[number]; other != "" {
				t.Errorf("%s and %s both have the number %s", other, name, number)
			}
			pageOf[number] = path.Base(name)
		}
	})
	if len(pageOf) == 0 {
		t.Fatal("no numbered statement is seen: is the pattern still right?")
	}
	return pageOf
}

// A reader who meets "safety 3.2" looks up section 3 in the index of docs/internals/safety.md. Its
// link must lead to the page that has 3.2.
func TestIndexOfTheSafetyArgument(t *testing.T) {
	indexed := map[string]string{}
	for _, m := range indexLink.FindAllStringSubmatch(readFile(t, "docs/internals/safety.md"), -1) {
		indexed[m[1]] = m[2]
	}
	for number, page := range numberedStatements(t) {
		if section, _, _ := strings.Cut(number, "."); indexed[section] != page {
			t.Errorf("safety %s is in %s, but the index leads to %q", number, page, indexed[section])
		}
	}
}

// The pages of the safety argument cite each other by a bare number in parentheses, as in "(3.6)".
func TestCitationsWithinTheSafetyArgument(t *testing.T) {
	checkCitations(t, bareCitation, func(name string) bool { return strings.HasPrefix(name, "docs/internals/safety") })
}

// Every citation of the safety argument in code, a rule or a page must name a numbered statement.
func TestCitationsOfTheSafetyArgument(t *testing.T) {
	checkCitations(t, citation, func(name string) bool {
		return slices.Contains([]string{".go", ".md", ".txt", ".txtar"}, path.Ext(name))
	})
}

// checkCitations looks up each number that the pattern's first group finds in the chosen files.
func checkCitations(t *testing.T, pattern *regexp.Regexp, isChosen func(name string) bool) {
	t.Helper()
	pageOf, cited := numberedStatements(t), 0
	eachFile(t, func(name string) {
		if !isChosen(name) {
			return
		}
		for _, m := range pattern.FindAllStringSubmatch(lineBreak.ReplaceAllString(readFile(t, name), " "), -1) {
			for _, n := range claimNumber.FindAllString(m[1], -1) {
				cited++
				if pageOf[n] == "" {
					t.Errorf("%s cites safety %s, which no page in docs/internals/safety has", name, n)
				}
			}
		}
	})
	if cited < 50 {
		t.Errorf("only %d citations are seen: is the pattern still right?", cited)
	}
}

// A reviewer checks the first page against the code, so each function must be in the file that the
// page links to.
func TestFunctionsOfTheSafetyArgument(t *testing.T) {
	named := 0
	for _, m := range functionLink.FindAllStringSubmatch(readFile(t, "docs/internals/safety.md"), -1) {
		receiver, function, file := m[1], m[2], m[3]
		if function == "go" { // the link's text is the name of the file
			continue
		}
		named++
		declaration := `(?m)^func ` + function + `\(`
		if receiver != "" {
			declaration = `(?m)^func \(\w+ \*?` + receiver + `\) ` + function + `\(`
		}
		if !regexp.MustCompile(declaration).MatchString(readFile(t, file)) {
			t.Errorf("docs/internals/safety.md names %s, but that file does not declare it", m[0])
		}
	}
	if named < 20 {
		t.Errorf("only %d functions are seen: is the pattern still right?", named)
	}
}

// A new assumption may be a new way to split brain, and the first page claims to list them all.
func TestSafetyArgumentNamesEachAssumption(t *testing.T) {
	_, page, _ := strings.Cut(readFile(t, "docs/internals/safety.md"), "\n## The assumptions\n")
	all := assumption.FindAllStringSubmatch(readFile(t, "docs/internals/claims.md"), -1)
	if len(all) == 0 {
		t.Fatal("no assumption is seen: is the pattern still right?")
	}
	for _, m := range all {
		if !regexp.MustCompile(`\b` + m[1] + `\b`).MatchString(page) {
			t.Errorf("docs/internals/safety.md does not say what depends on %s", m[1])
		}
	}
}
