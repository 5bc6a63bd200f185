package main

import (
	"fmt"
	"io"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
)

// allowedSkip is a line of the list of skips.
type allowedSkip struct {
	tests  *regexp.Regexp // matches package.Test/subtest
	reason string
}

// checkSkips fails if the record has a skipped test that the list gives no reason for. It also
// names the tests that passed only when they were run again.
func checkSkips(record, list string, out io.Writer) error {
	allowed, err := readAllowedSkips(list)
	if err != nil {
		return err
	}
	results, err := readRecord(record)
	if err != nil {
		return err
	}
	for _, pkg := range slices.Sorted(maps.Keys(results)) {
		for _, name := range slices.Sorted(maps.Keys(results[pkg])) {
			if r := results[pkg][name]; r.failed && r.passed {
				fmt.Fprintf(out, "evidence: passed only when run again: %s.%s\n", pkg, name)
			}
		}
	}
	var unexplained []string
	for _, name := range skippedTests(results) {
		i := slices.IndexFunc(allowed, func(a allowedSkip) bool { return a.tests.MatchString(name) })
		if i < 0 {
			unexplained = append(unexplained, name)
			continue
		}
		fmt.Fprintf(out, "evidence: skipped: %s: %s\n", name, allowed[i].reason)
	}
	if len(unexplained) > 0 {
		return fmt.Errorf("tests were skipped (hint: go test -v says why; mend that, or give the reason in %s):\n  %s",
			list, strings.Join(unexplained, "\n  "))
	}
	return nil
}

// readAllowedSkips reads lines of a regular expression, a space and a reason.
func readAllowedSkips(list string) ([]allowedSkip, error) {
	text, err := os.ReadFile(list)
	if err != nil {
		return nil, fmt.Errorf("read the list of skips: %w", err)
	}
	var allowed []allowedSkip
	for i, line := range strings.Split(string(text), "\n") {
		if line = strings.TrimSpace(line); line == "" || line[0] == '#' {
			continue
		}
		pattern, reason, hasReason := strings.Cut(line, " ")
		if !hasReason {
			return nil, fmt.Errorf("%s:%d: the reason is missing", list, i+1)
		}
		tests, err := regexp.Compile("^(" + pattern + ")$")
		if err != nil {
			return nil, fmt.Errorf("%s:%d: %w", list, i+1, err)
		}
		allowed = append(allowed, allowedSkip{tests, strings.TrimSpace(reason)})
	}
	return allowed, nil
}
