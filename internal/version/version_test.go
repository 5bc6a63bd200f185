package version

import (
	"os"
	"regexp"
	"testing"
)

// A build must not carry the version of an earlier release.
func TestChangelog(t *testing.T) {
	text, err := os.ReadFile("../../CHANGELOG.md")
	if err != nil {
		t.Fatal(err)
	}
	newest := regexp.MustCompile(`(?m)^## (.*)$`).FindSubmatch(text)
	if newest == nil || string(newest[1]) != Release {
		t.Errorf("the changelog begins with %q, and this is release %s", newest, Release)
	}
}
