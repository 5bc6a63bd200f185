package layering

import (
	"regexp"
	"strings"
	"testing"
)

var (
	// "safety 3.2", "safety 2.3, 2.4 and 4", "safety section 8", "safety sections 1 and 4", also
	// where a comment goes on in the next line.
	citation = regexp.MustCompile(`\b[Ss]afety (?:(?:section|sections) )?(\d+(?:\.\d+)?(?:(?:, | and |, and )(?:section )?\d+(?:\.\d+)?)*)`)
	number   = regexp.MustCompile(`\d+(?:\.\d+)?`)
	claim    = regexp.MustCompile(`(?m)^(?:\*\*(\d+\.\d+)\*\*|## (\d+)\.) `)
	newline  = regexp.MustCompile(`\n\s*(?://|#)?\s*`)
)

// A number of the safety argument that stands in code, a rule or a page leads to a claim in
// docs/safety.md.
func TestCitationsOfTheSafetyArgument(t *testing.T) {
	claims := map[string]bool{}
	for _, m := range claim.FindAllStringSubmatch(read(t, "docs/safety.md"), -1) {
		if claims[m[1]+m[2]] {
			t.Errorf("docs/safety.md has two claims %s", m[1]+m[2])
		}
		claims[m[1]+m[2]] = true
	}
	cited := 0
	eachFile(t, func(name string) {
		if !strings.HasSuffix(name, ".go") && !strings.HasSuffix(name, ".md") && !strings.HasSuffix(name, ".txt") && !strings.HasSuffix(name, ".txtar") {
			return
		}
		for _, m := range citation.FindAllStringSubmatch(newline.ReplaceAllString(read(t, name), " "), -1) {
			for _, n := range number.FindAllString(m[1], -1) {
				cited++
				if !claims[n] {
					t.Errorf("%s cites safety %s, which docs/safety.md does not have", name, n)
				}
			}
		}
	})
	if cited < 50 {
		t.Errorf("only %d citations are seen: is the pattern still right?", cited)
	}
}
