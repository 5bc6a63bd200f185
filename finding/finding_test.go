package finding_test

import (
	"os"
	"regexp"
	"slices"
	"testing"

	"github.com/tanist-ha/tanist/finding"
)

func TestCatalogIsComplete(t *testing.T) {
	name := regexp.MustCompile(`^[a-z]+(-[a-z]+)*$`)
	severities := []finding.Severity{finding.Info, finding.Warning, finding.Critical}
	seen := map[finding.Kind]bool{}
	for _, e := range finding.Catalog() {
		isWhole := e.Meaning != "" && e.Remedy != "" && slices.Contains(severities, e.Severity)
		if seen[e.Kind] || !isWhole || !name.MatchString(string(e.Kind)) {
			t.Errorf("this entry is incomplete, badly named or a duplicate: %+v", e)
		}
		seen[e.Kind] = true
	}
	for _, file := range []string{"kinds.go", "../postgres/health.go"} { // each ailment is a finding of its kind
		source, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, match := range regexp.MustCompile(`Kind = "(.*?)"`).FindAllSubmatch(source, -1) {
			if !seen[finding.Kind(match[1])] {
				t.Errorf("%s: the catalog lacks %s", file, match[1])
			}
		}
	}
}

func TestHintBecomesTheRemedy(t *testing.T) {
	const usual = "tanistctl resume --member a"
	for text, want := range map[string][2]string{
		"x":                        {"x", usual},
		"x\ny (hint: call f(1))":   {"x y", "call f(1)"},
		"x (hint: p); y (hint: q)": {"x (hint: p); y (hint: q)", usual},
		"x (hint: cut off":         {"x (hint: cut off", usual},
	} {
		if f := finding.New(finding.MemberPaused, "a", text); [2]string{f.Message, f.Remedy} != want {
			t.Errorf("%q: message %q, remedy %q", text, f.Message, f.Remedy)
		}
	}
}
