package instance

import (
	"strings"
	"testing"
)

// TestBadIdentMapsAreLeftOut: PostgreSQL 14 cannot be asked about pg_ident.conf, and is held to the
// same.
func TestBadIdentMapsAreLeftOut(t *testing.T) {
	n := founded(t, testConfig(t, needServer(t), "a"))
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
		said := strings.Join(n.look().LeftOut, "\n")
		if (said == "") != (problem == "") || !strings.Contains(said, problem) {
			t.Errorf("%s: left out: %q, want %q", line, said, problem)
		}
	}
}
