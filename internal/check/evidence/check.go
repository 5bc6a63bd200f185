package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
)

// testReference is how a document names a test: `package.TestName/subtest`, with the last element
// of the package's import path.
var testReference = regexp.MustCompile("`([a-z0-9]+)\\.(Test[A-Za-z0-9_]+(?:/[^`]+)?)`")

// noTestMarker is the text in the last cell of a row that has no test.
const noTestMarker = "no test"

// result is how a test ended, over all runs of the record.
type result struct{ passed, failed, skipped bool }

// check fails unless the tests that the documents name have passed, and each row of their tables
// names one or admits that there is none.
func check(record string, documents []string, out io.Writer) error {
	results, err := readRecord(record)
	if err != nil {
		return err
	}
	var wrong []string
	named, admitted := 0, 0
	for _, d := range documents {
		file, heading, _ := strings.Cut(d, "#")
		text, err := os.ReadFile(file)
		if err != nil {
			return err
		}
		n, a, w := checkText(selectSection(string(text), heading), results)
		named, admitted = named+n, admitted+a
		for _, sentence := range w {
			wrong = append(wrong, d+": "+sentence)
		}
		if n == 0 {
			wrong = append(wrong, d+": it names no test: this check no longer sees them")
		}
	}
	if len(wrong) > 0 {
		return fmt.Errorf("the documents claim more than the tests have shown "+
			"(some tests need root; names are as in go test -v, with _ for spaces):\n  %s",
			strings.Join(wrong, "\n  "))
	}
	fmt.Fprintf(out, "evidence: %d tests that documents name have passed; %d rows say that there is none\n",
		named, admitted)
	for _, name := range skippedTests(results) {
		fmt.Fprintln(out, "evidence: skipped:", name)
	}
	return nil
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

// skippedTests lists the tests that were skipped, so that a partial run does not look complete.
func skippedTests(results map[string]map[string]result) []string {
	var names []string
	for pkg, tests := range results {
		for name, r := range tests {
			if r.skipped && !r.passed {
				names = append(names, pkg+"."+name)
			}
		}
	}
	slices.Sort(names)
	return names
}

// checkText checks one document, and counts the tests that it names and the rows that admit to have
// none.
func checkText(text string, results map[string]map[string]result) (named, admitted int, wrong []string) {
	seen := map[string]bool{}
	for _, m := range testReference.FindAllStringSubmatch(text, -1) {
		if name := m[1] + "." + m[2]; !seen[name] {
			seen[name] = true
			named++
			if why := evidenceProblem(results[m[1]], m[2]); why != "" {
				wrong = append(wrong, name+" "+why)
			}
		}
	}
	for i, line := range strings.Split(text, "\n") {
		cells, ok := splitRow(line)
		if !ok {
			continue
		}
		switch last := cells[len(cells)-1]; {
		case testReference.MatchString(last):
		case strings.Contains(last, noTestMarker):
			admitted++
		default:
			wrong = append(wrong,
				fmt.Sprintf("line %d: the last cell names no test, and does not say %q", i+1, noTestMarker))
		}
	}
	return named, admitted, wrong
}

// splitRow returns the cells of a row of evidence. Such a row begins with a bold word, and its last
// cell names the tests.
func splitRow(line string) ([]string, bool) {
	line, ok := strings.CutPrefix(strings.TrimSpace(line), "| **")
	if !ok {
		return nil, false
	}
	return strings.Split(strings.TrimSuffix(line, "|"), "|"), true
}

// evidenceProblem explains why a test does not count as evidence. It returns "" if the test passed,
// failed in no run, and skipped no subtest.
func evidenceProblem(results map[string]result, name string) string {
	r, ok := results[name]
	switch {
	case !ok:
		return "did not run"
	case r.failed:
		return "failed"
	case r.skipped || !r.passed:
		return "was skipped"
	}
	for other, r := range results {
		if strings.HasPrefix(other, name+"/") && (r.skipped || r.failed) {
			return "passed without " + strings.TrimPrefix(other, name+"/") + ", which was skipped or failed"
		}
	}
	return ""
}

// readRecord returns the results, keyed by the last element of the package's path and the test's
// name.
func readRecord(name string) (map[string]map[string]result, error) {
	events, err := readEvents(name)
	if err != nil {
		return nil, err
	}
	results := map[string]map[string]result{}
	for _, e := range events {
		if e.Test == "" {
			continue
		}
		// Packages with the same name share their results, so a test must pass in all of them.
		short := path.Base(e.Package)
		if results[short] == nil {
			results[short] = map[string]result{}
		}
		r := results[short][e.Test]
		switch e.Action {
		case "pass":
			r.passed = true
		case "fail":
			r.failed = true
		case "skip":
			r.skipped = true
		}
		results[short][e.Test] = r
	}
	return results, nil
}

func readEvents(record string) ([]event, error) {
	text, err := os.ReadFile(record)
	if err != nil {
		return nil, fmt.Errorf("open the record of the tests (make test writes it): %w", err)
	}
	var events []event
	for line := range bytes.Lines(text) {
		var e event
		if err := json.Unmarshal(line, &e); err != nil {
			return nil, fmt.Errorf("%s: %w", record, err)
		}
		events = append(events, e)
	}
	return events, nil
}

// topLevelTest returns the name of the test function, without subtests.
func topLevelTest(test string) string {
	name, _, _ := strings.Cut(test, "/")
	return name
}
