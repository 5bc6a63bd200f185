package instance

import (
	"slices"
	"strings"
	"testing"
)

// TestBadIdentMapsAreLeftOut: PostgreSQL 14 cannot validate pg_ident.conf by SQL, but the result
// must be the same.
func TestBadIdentMapsAreLeftOut(t *testing.T) {
	n := newPrimary(t, testConfig(t, needServer(t), "a"))
	for line, problem := range map[string]string{
		`m /^(.*)@example$ \1 # a comment`: "",
		`m "a,b" postgres`:                 "",
		`m alice`:                          "missing entry",
		`m alice,bob postgres`:             "multiple values",
		`m /( postgres`:                    "invalid regular expression",
	} {
		s := n.settings()
		s.Ident = []string{line}
		n.configure(s)
		o := n.observe()
		if !slices.Equal(o.RejectedRules, o.LeftOut) {
			t.Errorf("%s: rejected rules: %q, want %q", line, o.RejectedRules, o.LeftOut)
		}
		reported := strings.Join(o.LeftOut, "\n")
		if (reported == "") != (problem == "") || !strings.Contains(reported, problem) {
			t.Errorf("%s: left out: %q, want %q", line, reported, problem)
		}
	}
}
