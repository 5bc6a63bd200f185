package main

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/tanist-ha/tanist/internal/hinted"
)

// The exit codes, the same as patronictl's.
const (
	exitOK    = 0
	exitError = 1 // the command failed, or was aborted at a prompt
	exitUsage = 2 // the command line is wrong
)

// errAborted ends a command at a prompt, or by Ctrl-C.
var errAborted = errors.New("aborted")

// errReported ends a command that has already printed why it failed.
var errReported = errors.New("refused")

// usageError is a mistake in the command line.
type usageError struct {
	cmd *cobra.Command
	err error
}

func (e *usageError) Error() string { return e.err.Error() }
func (e *usageError) Unwrap() error { return e.err }

// refusal is an error message that patronictl's users and their scripts know by its exact text.
type refusal string

func (r refusal) Error() string { return string(r) }

// refuse formats a refusal.
func refuse(format string, args ...any) error { return refusal(fmt.Sprintf(format, args...)) }

// asUsageError wraps an argument check so that its errors are usage errors.
func asUsageError(check cobra.PositionalArgs) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if err := check(cmd, args); err != nil {
			return &usageError{cmd, err}
		}
		return nil
	}
}

// reportExit prints the error that ended the command and returns the exit code.
func reportExit(ctx context.Context, w io.Writer, err error) int {
	var wrong *usageError
	switch {
	case err == nil:
		return exitOK
	case errors.Is(err, errAborted), ctx.Err() != nil:
		fmt.Fprintln(w, "Aborted!")
		return exitError
	case errors.Is(err, errReported):
		return exitError
	case errors.As(err, &wrong):
		fmt.Fprintf(w, "Usage: %s\nTry '%s --help' for help.\n\nError: %v\n",
			wrong.cmd.UseLine(), wrong.cmd.CommandPath(), err)
		return exitUsage
	}
	fmt.Fprintf(w, "Error: %v\n", err)
	if hint := hinted.Hint(err); hint != "" {
		fmt.Fprintf(w, "Hint: %s\n", hint)
	}
	return exitError
}
