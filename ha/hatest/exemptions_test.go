package hatest

import (
	"fmt"
	"io"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// exemptionCounts says how many histories have needed each exemption.
type exemptionCounts map[exemption]uint64

func (c exemptionCounts) add(more exemptionCounts) {
	for e, n := range more {
		c[e] += n
	}
}

// print lists all exemptions, also those that no history has needed.
func (c exemptionCounts) print(w io.Writer, seeds uint64) {
	fmt.Fprintf(w, "exemptions, and how many of %d histories needed each:\n", seeds)
	for _, e := range slices.Sorted(maps.Keys(exemptions)) {
		fmt.Fprintf(w, "%8d %-33s %-16s %s\n", c[e], e, exemptions[e].source, exemptions[e].limit)
	}
}

// TestExemptionsCiteTheGuarantees checks that each claim, assumption or risk that an exemption
// cites exists.
func TestExemptionsCiteTheGuarantees(t *testing.T) {
	page, err := os.ReadFile("../../docs/internals/claims.md")
	if err != nil {
		t.Fatal(err)
	}
	numbered := regexp.MustCompile(`^[CA]\d+$`)
	for e, terms := range exemptions {
		want := "## Limits at a timeline switch"
		switch risk, isRisk := strings.CutPrefix(terms.source, "risk "); {
		case numbered.MatchString(terms.source):
			want = "**" + terms.source + ". "
		case isRisk:
			want = "\n" + risk + ". **"
		case strings.HasPrefix(terms.source, "safety "):
			continue
		case terms.source != "timeline limits":
			t.Errorf("%s cites %q, which is no part of the guarantees", e, terms.source)
		}
		if !strings.Contains(string(page), want) || terms.limit == "" {
			t.Errorf("%s has no limit, or the guarantees lack %s", e, terms.source)
		}
	}
}
