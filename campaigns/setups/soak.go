//go:build linux

package setups

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/harness"
	"github.com/tanist-ha/tanist/internal/testing/harness/cli"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/setups"
)

// isolatedVariable marks the child process that runs the soak.
const isolatedVariable = "TANIST_SOAK_ISOLATED"

type soakOptions struct {
	options
	soak    setups.Soak
	scratch string
	times   int
}

func parseSoakOptions(args []string, errOut io.Writer) (o soakOptions, err error) {
	flags := cli.NewFlagSet("setups soak", errOut)
	list := func(into *[]string, name string, separator rune, usage string) {
		flags.Func(name, usage, func(text string) error {
			*into = strings.FieldsFunc(text, func(r rune) bool { return r == separator })
			return nil
		})
	}
	flags.Uint64Var(&o.soak.Seed, "seed", 1, "of all draws")
	flags.DurationVar(&o.soak.Length, "for", 6*time.Hour, "how long to play, including the rounds in the journal")
	list(&o.soak.Rounds, "rounds", ',', "play only these: OPERATION,OPERATION+FAULT,...")
	flags.IntVar(&o.times, "times", 0, "play the -rounds this often, and resume from the journal of the same rounds")
	list(&o.soak.Surroundings, "surroundings", ',', "take these, or none, instead of drawing them")
	list(&o.soak.Tools, "tools", ':', "directories with other versions of pgbackrest and haproxy: DIR:DIR")
	flags.BoolVar(&o.soak.Aging, "aging", true, "run the cluster with operations and faults")
	flags.BoolVar(&o.soak.Calm, "calm", true, "run a calm cluster beside it, unless -rounds is given")
	flags.StringVar(&o.programs, "programs", "", "test the tanist and tanistctl in this directory")
	flags.StringVar(&o.releases, "release", "", "the agents are upgraded from the tanist in this directory")
	flags.StringVar(&o.dir, "dir", "out/soak", "directory for journals and the evidence of failures")
	flags.StringVar(&o.scratch, "scratch", "/var/tmp", "directory for the hosts' disks, outside /tmp and /dev/shm")
	flags.DurationVar(&o.waitTimeout, "patience", 3*time.Minute, "the limit of each wait")
	flags.BoolVar(&o.list, "list", false, "print the operations, faults and surroundings, and play nothing")
	err = cli.Parse(flags, args)
	return o, err
}

func runSoak(ctx context.Context, args []string, out, errOut io.Writer) error {
	o, err := parseSoakOptions(args, errOut)
	switch {
	case err != nil:
		return err
	case o.list:
		setups.PrintSoakCatalogue(out)
		return nil
	case os.Getuid() != 0:
		return withExitCode(errors.New("the soak needs root, for its hosts' networks and disks"))
	case os.Getenv(isolatedVariable) != "":
		return withExitCode(soakInIsolation(ctx, o, out))
	}
	cmd := harness.Isolated(ctx, isolatedVariable+"=1", errOut, os.Args[1:]...)
	cmd.Stdout = out
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) } // it still prints its report
	err = cmd.Run()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok && exit.Exited() {
		return cli.WithCode(exit.ExitCode(), nil)
	}
	return withExitCode(err)
}

func soakInIsolation(ctx context.Context, o soakOptions, out io.Writer) error {
	if err := harness.PrepareIsolated(o.scratch); err != nil {
		return fmt.Errorf("prepare the mounts: %w", err)
	}
	env, pgBins, err := prepare(ctx)
	if err != nil {
		return err
	}
	defer env.Close()
	if o.soak.Machine, err = newMachine(env, pgBins, o.options); err != nil {
		return err
	}
	version, err := checksum(o.soak.Machine.Programs)
	if err != nil {
		return err
	}
	o.soak.Machine.Report, o.soak.Dir = out, filepath.Join(o.dir, fmt.Sprintf("%s-seed-%d", version, o.soak.Seed))
	switch rounds := o.soak.Rounds; { // a script does not change the journal of the drawn rounds
	case len(rounds) > 0 && o.times > 0:
		script := fmt.Append(nil, rounds, o.soak.Surroundings)
		o.soak.Dir, o.soak.Calm = fmt.Sprintf("%s-%08x", o.soak.Dir, crc32.ChecksumIEEE(script)), false
		o.soak.Rounds = slices.Repeat(rounds, o.times)
	case len(rounds) > 0:
		o.soak.Dir, o.soak.Calm = o.soak.Dir+time.Now().Format("-20060102-150405"), false
	}
	failures, err := o.soak.Run(ctx)
	if err == nil && failures > 0 {
		return errFailed
	}
	return err
}
