// Package examples has programs to begin from, each in a folder of its own. They are run by tests,
// and the pages in docs show their text.
package examples

import (
	"flag"
	"os"
	"regexp"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "write the text of the examples into the pages")

// shown is a block of code that a comment before it says the file of.
var shown = regexp.MustCompile("(?s)(<!-- (examples/[^ ]+\\.go) -->\n```go\n)(.*?)(```\n)")

func TestPagesShowTheExamples(t *testing.T) {
	const page = "../docs/embedding.md"
	raw, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	blocks := 0
	want := shown.ReplaceAllStringFunc(string(raw), func(block string) string {
		blocks++
		m := shown.FindStringSubmatch(block)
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
		t.Fatalf("%s shows other code than the examples have: go test ./examples -update", page)
	}
	if err := os.WriteFile(page, []byte(want), 0o644); err != nil {
		t.Fatal(err)
	}
}
