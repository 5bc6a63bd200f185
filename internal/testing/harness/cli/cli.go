// Package cli selects a benchmark or a campaign by name, and handles signals, flag errors and exit
// codes for all of them.
package cli

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"slices"
	"syscall"
)

// Command is one subcommand.
type Command struct {
	Name, Summary string
	// Run gets the arguments after the name. An error means exit code 1, unless it comes from
	// [WithCode] or [Parse].
	Run func(ctx context.Context, args []string, out, errOut io.Writer) error
}

// Main runs the command that the process's arguments name, and exits. SIGINT and SIGTERM cancel the
// command's context, so that it can stop its clusters. The usage leaves out the unlisted commands.
func Main(folder string, commands []Command, unlisted ...Command) {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	code := program{folder, commands, unlisted}.dispatch(ctx, os.Args[1:], os.Stdout, os.Stderr)
	stop()
	os.Exit(code)
}

type program struct {
	folder             string
	commands, unlisted []Command
}

func (p program) dispatch(ctx context.Context, args []string, out, errOut io.Writer) (code int) {
	if len(args) == 0 || slices.Contains([]string{"help", "-h", "-help", "--help"}, args[0]) {
		p.printUsage(out)
		return 0
	}
	commands := slices.Concat(p.commands, p.unlisted)
	i := slices.IndexFunc(commands, func(c Command) bool { return c.Name == args[0] })
	if i < 0 {
		fmt.Fprintf(errOut, "%s: there is no command %q\n", p.folder, args[0])
		p.printUsage(errOut)
		return 2
	}
	err := commands[i].Run(ctx, args[1:], out, errOut)
	if exit, ok := errors.AsType[*exitError](err); ok {
		code, err = exit.code, exit.cause
	} else if err != nil {
		code = 1
	}
	if err != nil {
		fmt.Fprintf(errOut, "%s: %v\n", args[0], err)
	}
	return code
}

func (p program) printUsage(out io.Writer) {
	fmt.Fprintf(out, "Usage: go run ./%s NAME [flags]\n\n", p.folder)
	for _, c := range p.commands {
		fmt.Fprintf(out, "  %-12s %s\n", c.Name, c.Summary)
	}
}

// exitError ends a command with an exit code.
type exitError struct {
	code  int
	cause error // nil if the command has already printed the reason
}

func (e *exitError) Error() string {
	if e.cause == nil {
		return fmt.Sprintf("exit code %d", e.code)
	}
	return e.cause.Error()
}

func (e *exitError) Unwrap() error { return e.cause }

// WithCode returns an error that makes the process print err, if it is not nil, and exit with code.
// If err already has an exit code, it keeps that one. With code 0, WithCode returns err.
func WithCode(code int, err error) error {
	if _, hasCode := errors.AsType[*exitError](err); hasCode || code == 0 {
		return err
	}
	return &exitError{code, err}
}

// NewFlagSet returns the flag set of a command, for [Parse].
func NewFlagSet(name string, errOut io.Writer) *flag.FlagSet {
	flags := flag.NewFlagSet(name, flag.ContinueOnError)
	flags.SetOutput(errOut)
	return flags
}

// Parse parses a command's arguments. Its error means exit code 0 for -h, and 2 for an invalid
// flag. In both cases the flag package has already printed the usage.
func Parse(flags *flag.FlagSet, args []string) error {
	switch err := flags.Parse(args); {
	case errors.Is(err, flag.ErrHelp):
		return &exitError{code: 0}
	case err != nil:
		return &exitError{code: 2}
	}
	return nil
}
