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
// `make test` does both. check.go describes how a document names a test.
package main

import (
	"fmt"
	"os"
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
	}
	return fmt.Errorf("usage: evidence run RECORD ARGUMENTS-OF-GO-TEST..., or: evidence check RECORD DOCUMENT")
}
