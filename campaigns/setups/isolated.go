//go:build linux

package setups

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/harness"
	"github.com/tanist-ha/tanist/internal/testing/harness/cli"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/setups"
)

// isolatedVariable marks the child process that plays the rounds.
const isolatedVariable = "TANIST_SOAK_ISOLATED"

// roundOptions are those that the soak and the matrices share.
type roundOptions struct {
	options
	scratch             string
	tools, surroundings []string
}

func (o *roundOptions) define(flags *flag.FlagSet, dir string) {
	flags.Uint64Var(&o.seed, "seed", 1, "of all draws")
	listFlag(flags, &o.surroundings, "surroundings", ',', "take these, or none, instead of drawing them")
	listFlag(flags, &o.tools, "tools", ':', "directories with other versions of pgbackrest and haproxy: DIR:DIR")
	flags.StringVar(&o.programs, "programs", "", "test the tanist and tanistctl in this directory")
	flags.StringVar(&o.releases, "release", "", "the agents are upgraded from the tanist in this directory")
	flags.StringVar(&o.dir, "dir", dir, "directory for journals and the evidence of failures")
	flags.StringVar(&o.scratch, "scratch", "/var/tmp", "directory for the hosts' disks, outside /tmp and /dev/shm")
	flags.DurationVar(&o.waitTimeout, "patience", 3*time.Minute, "the limit of each wait")
	flags.BoolVar(&o.list, "list", false, "print what can be played, and play nothing")
}

func listFlag(flags *flag.FlagSet, into *[]string, name string, separator rune, usage string) {
	flags.Func(name, usage, func(text string) error {
		*into = strings.FieldsFunc(text, func(r rune) bool { return r == separator })
		return nil
	})
}

// player plays rounds, and counts those that have failed. version identifies the programs.
type player func(m setups.Machine, version string) (failures int, err error)

// isolate runs this command again in namespaces of its own, and calls play there.
func (o roundOptions) isolate(ctx context.Context, out, errOut io.Writer, play player) error {
	switch {
	case os.Getuid() != 0:
		return withExitCode(errors.New("this campaign needs root, for its hosts' networks and disks"))
	case os.Getenv(isolatedVariable) != "":
		return withExitCode(o.playInIsolation(ctx, out, play))
	}
	cmd := harness.Isolated(ctx, isolatedVariable+"=1", errOut, os.Args[1:]...)
	cmd.Stdout = out
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) } // it still prints its report
	err := cmd.Run()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok && exit.Exited() {
		return cli.WithCode(exit.ExitCode(), nil)
	}
	return withExitCode(err)
}

func (o roundOptions) playInIsolation(ctx context.Context, out io.Writer, play player) error {
	if err := harness.PrepareIsolated(o.scratch); err != nil {
		return fmt.Errorf("prepare the mounts: %w", err)
	}
	env, pgBins, err := prepare(ctx)
	if err != nil {
		return err
	}
	defer env.Close()
	machine, err := newMachine(env, pgBins, o.options)
	if err != nil {
		return err
	}
	version, err := checksum(machine.Programs)
	if err != nil {
		return err
	}
	machine.Report = out
	failures, err := play(machine, version)
	if err == nil && failures > 0 {
		return errFailed
	}
	return err
}
