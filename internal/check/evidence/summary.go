package main

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"
)

// loggedLine matches the first line of what a test logs, such as the argument of Skip.
var loggedLine = regexp.MustCompile(`^\s+\w+\.go:\d+: (.*)\n$`)

// lastMessages has what each running test has logged last, by package and test.
type lastMessages map[[2]string]string

// explain takes each event in turn. It returns a skip with its reason as the Output, which go test
// sends as an event of its own.
func (last lastMessages) explain(e event) event {
	key := [2]string{e.Package, e.Test}
	// A server that is stopped after the skip still logs through slog.
	if m := loggedLine.FindStringSubmatch(e.Output); m != nil && !strings.HasPrefix(m[1], "time=") {
		last[key] = m[1]
	}
	if e.Action == "skip" {
		e.Output = last[key]
	}
	return e
}

// summarize prints one screen about a record: what passed, what was skipped and why, and what
// failed.
func summarize(record string, out io.Writer) error {
	events, err := readEvents(record)
	if err != nil {
		return err
	}
	passed, packages, skipped := 0, map[string]bool{}, map[string][]string{}
	var failed []string
	for _, e := range events {
		name := path.Base(e.Package) + "." + e.Test
		switch {
		case e.Action == "skip" && e.Test != "":
			reason := cmp.Or(e.Output, "no reason given")
			skipped[reason] = append(skipped[reason], name)
		case e.Test != topLevelTest(e.Test): // its function has the same result
		case e.Action == "pass" && e.Test != "":
			passed++
			packages[e.Package] = true
		case e.Action == "fail" && e.Test != "":
			failed = append(failed, name)
		case e.Action == "fail": // the only sign of a compile error, a timeout or a leak
			failed = append(failed, "package "+e.Package)
		}
	}
	fmt.Fprintf(out, "\n== Summary; %s lists each test\npassed: %d tests in %d packages\n",
		record, passed, len(packages))
	for _, reason := range slices.Sorted(maps.Keys(skipped)) {
		fmt.Fprintf(out, "skipped: %s\n    %s\n", reason, firstOf(skipped[reason], 2, ", "))
	}
	fmt.Fprintln(out, "failed:", cmp.Or(firstOf(failed, 10, "\n    "), "no test"))
	return nil
}

func firstOf(names []string, most int, separator string) string {
	if len(names) <= most {
		return strings.Join(names, separator)
	}
	return fmt.Sprintf("%s and %d more", strings.Join(names[:most], separator), len(names)-most)
}
