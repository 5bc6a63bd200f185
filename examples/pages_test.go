// Package examples has programs to start from, each in its own folder. Tests run them, and
// docs/embedding.md and docs/reference/embedding.md quote their source.
package examples

import (
	"flag"
	"os"
	"regexp"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "copy the source of the examples into the pages")

// quotedFile matches a code block that follows an HTML comment with the name of its source file.
var quotedFile = regexp.MustCompile("(?s)(<!-- (examples/[^ ]+\\.go) -->\n```go\n)(.*?)(```\n)")

func TestPagesShowTheExamples(t *testing.T) {
	t.Run("guide", func(t *testing.T) { checkPage(t, "../docs/embedding.md") })
	t.Run("reference", func(t *testing.T) { checkPage(t, "../docs/reference/embedding.md") })
}

// checkPage compares each quoted file with its source, or rewrites the page with -update.
func checkPage(t *testing.T, page string) {
	raw, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	blocks := 0
	want := quotedFile.ReplaceAllStringFunc(string(raw), func(block string) string {
		blocks++
		m := quotedFile.FindStringSubmatch(block)
		code, err := os.ReadFile("../" + m[2])
		if err != nil {
			t.Fatal(err)
		}
		return m[1] + strings.TrimSpace(string(code)) + "\n" + m[4]
	})
	if blocks == 0 {
		t.Error("the page shows no example: is the pattern still right?")
	}
	if want == string(raw) {
		return
	}
	if !*update {
		t.Fatalf("the code in %s is out of date: run go test ./examples -update", page)
	}
	if err := os.WriteFile(page, []byte(want), 0o644); err != nil {
		t.Fatal(err)
	}
}
