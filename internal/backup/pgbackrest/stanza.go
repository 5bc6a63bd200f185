// Package pgbackrest has all that tanist knows of pgBackRest: its arguments, its output, and the
// names in its archive. It uses pgBackRest's JSON where there is one. The few texts that it reads
// are in messages.go.
package pgbackrest

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/internal/log/redact"
)

// Stanza calls pgBackRest for one cluster.
type Stanza struct {
	Command []string // in words
	Env     []string // nil stands for this process's
	// As, if set, runs each call with the identity of another user. Calls have goroutines of their
	// own, so that of the caller's thread would not reach them.
	As func(call func() error) error
}

// Run returns the output of a command of pgBackRest, whose own timeouts bound it.
func (s Stanza) Run(ctx context.Context, args ...string) (out []byte, err error) {
	if s.As == nil {
		return s.run(ctx, args)
	}
	err = s.As(func() (err error) {
		out, err = s.run(ctx, args)
		return err
	})
	return out, err
}

func (s Stanza) run(ctx context.Context, args []string) ([]byte, error) {
	cmd := exec.CommandContext(ctx, s.Command[0], slices.Concat(s.Command[1:], args)...)
	cmd.Dir, cmd.Env, cmd.WaitDelay = "/", s.Env, time.Second
	// Warnings would be mixed into the output.
	cmd.Env = append(cmd.Environ(), "PGBACKREST_LOG_LEVEL_CONSOLE=off", "PGBACKREST_LOG_LEVEL_STDERR=error")
	out, err := cmd.Output()
	if failed, ok := errors.AsType[*exec.ExitError](err); ok {
		err = fmt.Errorf("%w: %s", err, redact.Text(strings.Join(strings.Fields(string(failed.Stderr)), " ")))
	}
	if err != nil {
		return nil, fmt.Errorf("pgbackrest %s: %w", args[0], cmp.Or(context.Cause(ctx), err))
	}
	return out, nil
}

// jsonOf returns the output from the first line that begins with bracket. Warnings come before it
// if a wrapper such as sudo drops the variables of Run.
func jsonOf(out []byte, bracket string) []byte {
	if !bytes.HasPrefix(out, []byte(bracket)) {
		out = out[bytes.Index(out, []byte("\n"+bracket))+1:]
	}
	// With a wrong cipher key, a message quotes random bytes, and does not escape all of them.
	return bytes.Map(func(r rune) rune { return max(r, ' ') }, out)
}

// DataDir returns the stanza's pg1-path, or "" if it has none.
func (s Stanza) DataDir(ctx context.Context) (string, error) {
	out, err := s.Run(ctx, "help", "restore", "pg1-path") // no other command shows the configuration
	if m := firstPath.FindSubmatch(out); m != nil {
		return string(m[1]), nil
	}
	return "", err
}

// sets reports whether the command has an option, which pgBackRest would not accept a second time.
func (s Stanza) sets(option string) bool {
	return slices.ContainsFunc(s.Command, func(word string) bool { return strings.Contains(word, option) })
}
