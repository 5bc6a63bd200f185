// Evidence runs tests and records their results. It holds a document that names tests as its proof
// to those results.
//
//	evidence check DOCUMENT PATTERN
//
// runs no test. It fails unless every test that the document names exists, does not need TIER=all,
// and matches the regular expression PATTERN as DIRECTORY.TEST. DOCUMENT#HEADING is only that
// section of a document, and DOCUMENT#-HEADING all others.
//
//	evidence run RECORD DOCUMENT [arguments of go test]
//
// runs go test, shows its output, and appends the results to the file RECORD. If the variable CI is
// set, a test that the document names counts as failed as soon as it ends, if it was skipped, has
// skipped a subtest, or lacks a subtest that is named.
//
//	evidence summary RECORD
//
// prints what passed, what was skipped and why, and what failed.
//
//	evidence resume RECORD IMPORT-PATH... -- [flags of go test]
//
// is run without a document, and without the tests that have passed in RECORD.
//
//	evidence skips RECORD LIST
//
// fails if a test was skipped, unless the file LIST gives the reason.
//
// CI uses the first three, and `make test-all` the others. document.go describes how a document
// names a test, and page_test.go how docs/internals/evidence.md is generated.
package main

import (
	"errors"
	"fmt"
	"os"
	"slices"
)

func main() {
	if err := runCommand(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "evidence:", err)
		os.Exit(1)
	}
}

func runCommand(args []string) error {
	switch {
	case len(args) == 2 && args[0] == "summary":
		return summarize(args[1], os.Stdout)
	case len(args) > 3 && args[0] == "run" && os.Getenv("CI") == "":
		return run(args[1], nil, args[3:], os.Stdout)
	case len(args) > 3 && args[0] == "run":
		text, err := readDocument(args[2])
		if err != nil {
			return err
		}
		return run(args[1], namedTests(text), args[3:], os.Stdout)
	case len(args) == 3 && args[0] == "check":
		return check(os.DirFS("."), args[1], args[2], os.Stdout)
	case len(args) > 2 && args[0] == "resume" && slices.Index(args, "--") > 2:
		end := slices.Index(args, "--")
		return resume(args[1], args[2:end], args[end+1:], os.Stdout)
	case len(args) == 3 && args[0] == "skips":
		return checkSkips(args[1], args[2], os.Stdout)
	}
	return errors.New("usage: evidence run|summary|check|resume|skips ... (hint: go doc ./internal/check/evidence)")
}
