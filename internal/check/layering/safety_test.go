package layering

import (
	"path"
	"regexp"
	"testing"
)

var (
	// "safety 3.2", "safety 2.3, 2.4 and 4", "safety section 8", "safety sections 1 and 4", also
	// where a comment continues on the next line.
	citation = regexp.MustCompile(
		`\b[Ss]afety (?:(?:section|sections) )?(\d+(?:\.\d+)?(?:(?:, | and |, and )(?:section )?\d+(?:\.\d+)?)*)`)
	claimNumber  = regexp.MustCompile(`\d+(?:\.\d+)?`)
	claimHeading = regexp.MustCompile(`(?m)^(?:\*\*(\d+\.\d+)\*\*|## (\d+)\.) `)
	lineBreak    = regexp.MustCompile(`\n\s*(?://|#)?\s*`)
)

// Every citation of the safety argument in code, a rule or a page must name a claim in
// docs/internals/safety.md.
func TestCitationsOfTheSafetyArgument(t *testing.T) {
	claims := map[string]bool{}
	for _, m := range claimHeading.FindAllStringSubmatch(readFile(t, "docs/internals/safety.md"), -1) {
		if claims[m[1]+m[2]] {
			t.Errorf("docs/internals/safety.md has two claims %s", m[1]+m[2])
		}
		claims[m[1]+m[2]] = true
	}
	cited := 0
	eachFile(t, func(name string) {
		switch path.Ext(name) {
		case ".go", ".md", ".txt", ".txtar":
		default:
			return
		}
		for _, m := range citation.FindAllStringSubmatch(lineBreak.ReplaceAllString(readFile(t, name), " "), -1) {
			for _, n := range claimNumber.FindAllString(m[1], -1) {
				cited++
				if !claims[n] {
					t.Errorf("%s cites safety %s, which docs/internals/safety.md does not have", name, n)
				}
			}
		}
	})
	if cited < 50 {
		t.Errorf("only %d citations are seen: is the pattern still right?", cited)
	}
}
