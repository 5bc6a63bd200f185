package finding_test

import (
	_ "embed"
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/tanist-ha/tanist/finding"
)

var update = flag.Bool("update", false, "rewrite docs/reference/findings.md")

// pageHead is the text above the table.
//
//go:embed testdata/page_head.txt
var pageHead string

func TestPageIsCurrent(t *testing.T) {
	const file = "../docs/reference/findings.md"
	var page strings.Builder
	page.WriteString(pageHead)
	for _, e := range finding.Catalog() {
		fmt.Fprintf(&page, "| `%s` | %s | %s | %s |\n", e.Kind, e.Severity, e.Meaning, e.Remedy)
	}
	page.WriteString("\n<!-- Generated from package finding: go test ./finding -update -->\n")
	if *update {
		if err := os.WriteFile(file, []byte(page.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	got, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(page.String(), string(got)); diff != "" {
		t.Errorf("docs/reference/findings.md is stale, run go test ./finding -update (-want +got):\n%s", diff)
	}
}
