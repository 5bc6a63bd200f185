package main

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
)

// testReference is how a document names a test: `package.TestName/subtest`, with the last element
// of the package's import path.
var testReference = regexp.MustCompile("`([a-z0-9]+)\\.(Test[A-Za-z0-9_]+(?:/[^`]+)?)`")

// namedTest is a test or subtest that a document names.
type namedTest struct{ pkg, name string }

func (n namedTest) String() string { return n.pkg + "." + n.name }

// readDocument reads FILE, FILE#HEADING or FILE#-HEADING.
func readDocument(name string) (string, error) {
	file, heading, _ := strings.Cut(name, "#")
	text, err := os.ReadFile(file)
	if err != nil {
		return "", fmt.Errorf("read the document: %w", err)
	}
	return selectSection(string(text), heading), nil
}

// selectSection empties the lines outside a section, or inside it if heading begins with a minus.
// Without a heading it keeps all.
func selectSection(text, heading string) string {
	name, except := strings.CutPrefix(heading, "-")
	lines, inside := strings.Split(text, "\n"), false
	for i, line := range lines {
		if title, ok := strings.CutPrefix(line, "## "); ok {
			inside = title == name
		}
		if heading != "" && inside == except {
			lines[i] = ""
		}
	}
	return strings.Join(lines, "\n")
}

// namedTests returns each test that the text names, once.
func namedTests(text string) (named []namedTest) {
	for _, m := range testReference.FindAllStringSubmatch(text, -1) {
		if n := (namedTest{m[1], m[2]}); !slices.Contains(named, n) {
			named = append(named, n)
		}
	}
	return named
}
