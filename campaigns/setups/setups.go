//go:build linux

// Package setups runs operations on clusters with the traits of real set-ups, so that every pair of
// traits meets every operation. Package internal/testing/testcluster/setups defines the traits and
// the checks.
//
//	make setups PG_BINS=DIR:DIR PATRONI=DIR              the whole plan; it resumes after a stop
//	make setups TRAITS=tls,quorum OPERATIONS=join,crash  one set-up, as a failure prints it
//	make setups BENCH=-list                              the traits, the operations and the plan
//	make soak HOURS=6 SEED=1                             one cluster that grows old (setups soak)
//	make matrix SAMPLE=20 SEED=1                         cells of the matrices (setups matrix)
//
// The exit status is 1 if a set-up has failed, and 2 if nothing can be concluded.
package setups

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/harness/cli"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/setups"
)

var errFailed = errors.New("a set-up has failed")

// Run runs the campaign with the given command-line arguments.
func Run(ctx context.Context, args []string, out, errOut io.Writer) error {
	if len(args) > 0 && args[0] == "soak" {
		return runSoak(ctx, args[1:], out, errOut)
	}
	if len(args) > 0 && args[0] == "matrix" {
		return runMatrix(ctx, args[1:], out, errOut)
	}
	o, err := parseOptions(args, errOut)
	if err != nil {
		return err
	}
	return withExitCode(run(ctx, o, out))
}

func withExitCode(err error) error {
	if err == nil || errors.Is(err, errFailed) {
		return err
	}
	return cli.WithCode(2, err)
}

type options struct {
	seed                              uint64
	jobs                              int
	traits, operations, plannedTraits string
	programs, releases                string
	patroni, dir                      string
	waitTimeout                       time.Duration
	shrink, list                      bool
}

func parseOptions(args []string, errOut io.Writer) (o options, err error) {
	flags := cli.NewFlagSet("setups", errOut)
	flags.Uint64Var(&o.seed, "seed", 1, "of the plan")
	flags.IntVar(&o.jobs, "jobs", 3, "set-ups at a time")
	flags.StringVar(&o.traits, "traits", "", "play one set-up with these traits, or with none")
	flags.StringVar(&o.operations, "operations", "", "with -traits: play these operations, not all")
	flags.StringVar(&o.plannedTraits, "among", "", "plan only with these traits")
	flags.StringVar(&o.programs, "programs", "", "test the tanist and tanistctl in this folder, not the checkout's")
	flags.StringVar(&o.releases, "releases", "", "folders with earlier releases, named by their commits: DIR:DIR")
	flags.StringVar(&o.patroni, "patroni", "", "folder with Patroni")
	flags.StringVar(&o.dir, "dir", "out/setups", "folder for journals and the logs of failures")
	flags.DurationVar(&o.waitTimeout, "patience", 90*time.Second, "how long each wait may take")
	flags.BoolVar(&o.shrink, "shrink", true, "shrink each failure of the plan to the fewest traits")
	flags.BoolVar(&o.list, "list", false, "print traits, operations and plan, and play nothing")
	err = cli.Parse(flags, args)
	return o, err
}

func run(ctx context.Context, o options, out io.Writer) error {
	env, pgBins, err := prepare(ctx)
	if err != nil {
		return err
	}
	defer env.Close()
	machine, err := newMachine(env, pgBins, o)
	if err != nil {
		return err
	}
	wanted := setups.Traits()
	if o.plannedTraits != "" {
		if wanted, err = setups.TraitsNamed(strings.Split(o.plannedTraits, ",")); err != nil {
			return err
		}
	}
	traits, leftOut := availableTraits(machine, wanted)
	if o.list {
		printList(out, setups.Planned(o.seed, traits))
		printLeftOut(out, traits, leftOut)
		return nil
	}
	// Earlier results do not apply to other programs, so each version has its own journal.
	version, err := checksum(machine.Programs)
	if err != nil {
		return err
	}
	machine.Report = out
	campaign := setups.Campaign{
		Seed: o.seed, Traits: traits, Jobs: max(o.jobs, 1), Shrink: o.shrink, Progress: out,
		Dir: filepath.Join(o.dir, fmt.Sprintf("%s-seed-%d", version, o.seed)),
		Play: func(ctx context.Context, script setups.Script, logs string) (*setups.Failure, error) {
			return setups.Play(ctx, machine, script, logs)
		},
	}
	if o.traits != "" {
		return playOne(ctx, campaign, scriptOf(o), out)
	}
	fmt.Fprintf(out, "%d traits, %d set-ups; the journal is in %s\n",
		len(traits), len(setups.Planned(o.seed, traits)), campaign.Dir)
	began := time.Now()
	result, err := campaign.Run(ctx)
	printLeftOut(out, traits, leftOut)
	printResult(out, result, time.Since(began))
	if err == nil && len(result.Findings) > 0 {
		return errFailed
	}
	return err
}

func scriptOf(o options) (script setups.Script) {
	if o.traits != "none" {
		script.Traits = strings.Split(o.traits, ",")
	}
	if o.operations != "" {
		script.Operations = strings.Split(o.operations, ",")
		return script
	}
	script.Operations = setups.OperationsFor(script.Traits)
	return script
}

func playOne(ctx context.Context, c setups.Campaign, script setups.Script, out io.Writer) error {
	found, err := c.Try(ctx, script)
	switch {
	case err != nil:
		return err
	case found != nil:
		fmt.Fprintln(out, "FAIL", found)
		return errFailed
	}
	fmt.Fprintln(out, "ok  ", script)
	return nil
}
