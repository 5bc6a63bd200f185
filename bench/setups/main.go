//go:build linux

// Command setups plays operations on clusters with the traits of real set-ups, so that every pair
// of traits meets every operation. Package internal/testing/testcluster/setups has the traits and
// the judge.
//
//	make setups PG_BINS=DIR:DIR PATRONI=DIR              the whole plan; it goes on where it stopped
//	make setups TRAITS=tls,quorum OPERATIONS=join,crash  one set-up, as a failure prints it
//	make setups BENCH=-list                              the traits, the operations and the plan
//
// The exit status is 1 if a set-up has failed, and 2 if nothing can be concluded.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/testcluster/setups"
)

var errFailed = errors.New("a set-up has failed")

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	err := run(ctx, parseOptions(), os.Stdout)
	stop()
	if err == nil {
		return
	}
	fmt.Fprintln(os.Stderr, "setups:", err)
	if errors.Is(err, errFailed) {
		os.Exit(1)
	}
	os.Exit(2)
}

type options struct {
	seed                      uint64
	jobs                      int
	traits, operations, among string
	programs, releases        string
	patroni, dir              string
	patience                  time.Duration
	shrink, list              bool
}

func parseOptions() (o options) {
	flag.Uint64Var(&o.seed, "seed", 1, "of the plan")
	flag.IntVar(&o.jobs, "jobs", 3, "set-ups at a time")
	flag.StringVar(&o.traits, "traits", "", "play one set-up with these traits, or with none")
	flag.StringVar(&o.operations, "operations", "", "with -traits: play these operations, not all")
	flag.StringVar(&o.among, "among", "", "plan only with these traits")
	flag.StringVar(&o.programs, "programs", "", "test the tanist and tanistctl in this folder, not the checkout's")
	flag.StringVar(&o.releases, "releases", "", "folders with earlier releases, named by their commits: DIR:DIR")
	flag.StringVar(&o.patroni, "patroni", "", "folder with Patroni")
	flag.StringVar(&o.dir, "dir", "out/setups", "folder for journals and the logs of failures")
	flag.DurationVar(&o.patience, "patience", 90*time.Second, "how long each wait may take")
	flag.BoolVar(&o.shrink, "shrink", true, "shrink each failure of the plan to the fewest traits")
	flag.BoolVar(&o.list, "list", false, "print traits, operations and plan, and play nothing")
	flag.Parse()
	return o
}

func run(ctx context.Context, o options, out io.Writer) error {
	machine, remove, err := newMachine(ctx, o)
	defer remove()
	if err != nil {
		return err
	}
	wanted := setups.Traits()
	if o.among != "" {
		if wanted, err = setups.TraitsNamed(strings.Split(o.among, ",")); err != nil {
			return err
		}
	}
	traits, leftOut := available(machine, wanted)
	if o.list {
		printList(out, setups.Planned(o.seed, traits))
		printLeftOut(out, traits, leftOut)
		return nil
	}
	// What has passed says nothing about other programs.
	version, err := checksum(machine.Programs)
	if err != nil {
		return err
	}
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
	for _, operation := range setups.Operations() {
		script.Operations = append(script.Operations, operation.Name)
	}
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
