// Evidence runs tests and records which of them passed. It then checks the documents that name
// tests as their proof against that record.
//
//	evidence run RECORD [arguments of go test]
//
// runs go test, shows its output, and appends the results to the file RECORD.
//
//	evidence check RECORD DOCUMENT...
//
// fails unless every test that the documents name has run, has passed, and has skipped nothing.
// DOCUMENT#HEADING is only that section of a document, and DOCUMENT#-HEADING all others.
//
//	evidence resume RECORD IMPORT-PATH... -- [flags of go test]
//
// is run, without the tests that have passed in RECORD.
//
//	evidence skips RECORD LIST
//
// fails if a test was skipped, unless the file LIST gives the reason.
//
// `make test` uses the first two, and `make test-all` the others. check.go describes how a document
// names a test.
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
	case len(args) > 2 && args[0] == "run":
		return run(args[1], args[2:], os.Stdout)
	case len(args) > 2 && args[0] == "check":
		return check(args[1], args[2:], os.Stdout)
	case len(args) > 2 && args[0] == "resume" && slices.Index(args, "--") > 2:
		end := slices.Index(args, "--")
		return resume(args[1], args[2:end], args[end+1:], os.Stdout)
	case len(args) == 3 && args[0] == "skips":
		return checkSkips(args[1], args[2], os.Stdout)
	}
	return errors.New("usage: evidence run|check|resume|skips RECORD ... (hint: go doc ./internal/check/evidence)")
}
