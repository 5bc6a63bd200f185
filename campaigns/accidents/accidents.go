//go:build linux

// Package accidents puts clusters through accidents, and prints a table of the results. A cell is
// one accident on a new cluster. After the repair, the cluster must heal without an operator, with
// no split brain and no lost commit that the guarantees protect.
//
//	make accidents sick explain sites bench-calm
//	go run ./campaigns accidents [-group NAME] [-cells REGEXP] [-parallel N] [-list]
//
// The groups of cells differ in what they expect while the accident lasts:
//
//   - accidents: writes resume in time, and list shows the damage. docs/accidents.md describes the
//     load and the set-ups, and compares the results with Patroni's.
//   - sick: a server that runs but is unhealthy has its finding, and the agents react as the manual
//     says.
//   - explain: tanistctl names the cause that internal/testing/causes/faults.md has for the fault.
//   - sites: five members lose one of three sites and no commit, as tanistctl doctor has predicted.
//   - calm: there is no fault, only load, and nothing may happen.
//
// It needs root, loop devices, a writable cgroup v2 hierarchy, and about 2 GB of memory for each
// running cell. The exit code is 1 if a cell has failed, and otherwise 3 if a set-up has failed.
//
// Each host has its own network namespace, resolv.conf, boot ID and ext4 volume, which loses all
// unsynced writes in a power cut. The hosts have no systemd, so the campaign acts as the packaged
// unit would: it restarts an agent that has ended, sends SIGTERM only to the agent, and obeys
// RequiresMountsFor.
//
// The results and the logs of failed cells go to out/accidents/tanist-HASH. The hash covers the
// binaries under test and the flags for timeouts and load, so a run resumes only as long as they
// are unchanged.
//
// [RunTTL] measures shorter values of ttl on the same hosts.
package accidents

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"sync"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/harness"
	"github.com/tanist-ha/tanist/internal/testing/harness/cli"
	"github.com/tanist-ha/tanist/internal/testing/harness/jsonl"
)

type options struct {
	tuning
	group, cells, out, again       string
	programs, patroni, pgBin, unit string
	parallel                       int
	slack                          time.Duration
	list, tableOnly                bool
}

// Group returns [Run] with another default for -group.
func Group(name string) func(ctx context.Context, args []string, out, errOut io.Writer) error {
	return func(ctx context.Context, args []string, out, errOut io.Writer) error {
		return Run(ctx, append([]string{"-group", name}, args...), out, errOut)
	}
}

// Run runs the campaign with the given command-line arguments.
func Run(ctx context.Context, args []string, out, errOut io.Writer) error {
	if encoded, isChild := os.LookupEnv(jobVariable); isChild {
		return runJob(ctx, encoded, out)
	}
	o, err := parseOptions(args, errOut)
	if err != nil {
		return err
	}
	cells, err := selectCells(group(o.group), o.cells)
	if err != nil {
		return cli.WithCode(2, err)
	}
	if o.list {
		printPlan(out, cells, o.tuning)
		return nil
	}
	env, err := prepare(ctx, o.pgBin)
	if err != nil {
		return err
	}
	defer env.Close()
	c, err := newCampaign(env, o, errOut)
	if err != nil {
		return err
	}
	if !o.tableOnly {
		err = c.playAll(ctx, pending(cells, c.results, o.again))
	}
	printTable(out, cells, c.results)
	return errors.Join(err, verdict(cells, c.results))
}

func prepare(ctx context.Context, pgBin string) (*harness.Env, error) {
	if os.Getuid() != 0 {
		return nil, errors.New("the test hosts need namespaces and loop devices (hint: run as root)")
	}
	return harness.Prepare(ctx, pgBin)
}

func parseOptions(args []string, errOut io.Writer) (o options, err error) {
	flags := cli.NewFlagSet("accidents", errOut)
	flags.StringVar(&o.group, "group", string(ordinary), fmt.Sprint("the group of cells, one of ", groups))
	flags.StringVar(&o.cells, "cells", "", "regular expression for the names of the cells to run (default: all)")
	flags.StringVar(&o.out, "out", filepath.Join("out", "accidents"), "directory for the record and failed cells' logs")
	flags.StringVar(&o.again, "again", "", "also repeat cells that have a result: failed, or all")
	flags.StringVar(&o.programs, "programs", "", "directory with the tanist and tanistctl to test (default: build)")
	flags.StringVar(&o.unit, "unit", filepath.Join("systemd", "tanist.service"), "the systemd unit of those binaries")
	flags.IntVar(&o.parallel, "parallel", 1, "how many cells run side by side")
	flags.DurationVar(&o.slack, "slack", 5*time.Second, "added to each time limit, for promotion and reconnection")
	flags.BoolVar(&o.list, "list", false, "print the cells and their limits, and run nothing")
	flags.BoolVar(&o.tableOnly, "table", false, "print the recorded results, and run nothing")
	o.tuning.addFlags(flags)
	harness.PatroniVar(flags, &o.patroni)
	harness.PGBinVar(flags, &o.pgBin)
	if err := cli.Parse(flags, args); err != nil {
		return o, err
	}
	switch {
	case o.again != "" && o.again != againFailed && o.again != againAll:
		err = fmt.Errorf("-again is %q (hint: %s or %s)", o.again, againFailed, againAll)
	case o.parallel < 1:
		err = errors.New("-parallel must be at least 1")
	case o.programs != "" && o.patroni != "":
		err = errors.New("-programs and -patroni exclude each other")
	case o.patroni != "" && (group(o.group) != ordinary || o.TTL != 0 || o.Election != 0):
		err = errors.New("-patroni runs only the group accidents, with Patroni's own timeouts")
	default:
		err = o.tuning.check()
	}
	if err == nil {
		return o, nil
	}
	return o, cli.WithCode(2, err)
}

// campaign is a run on one set of binaries.
type campaign struct {
	job      job // what all cells share
	dir      string
	parallel int
	progress io.Writer

	mu      sync.Mutex
	results map[string]result // the latest of each cell
}

var requiresMounts = regexp.MustCompile(`(?m)^RequiresMountsFor=.*/var/lib/postgresql`)

func newCampaign(env *harness.Env, o options, progress io.Writer) (c *campaign, err error) {
	j := job{Programs: env.Programs, PGBin: env.PGBin, Patroni: o.patroni != "", Slack: o.slack, Tuning: o.tuning}
	if j.Patroni {
		j.Programs, err = env.Patroni(o.patroni)
	} else if o.programs != "" {
		j.Programs, err = env.Release(o.programs)
	}
	if err != nil {
		return nil, err
	}
	if !j.Patroni {
		unit, err := os.ReadFile(o.unit)
		if err != nil {
			return nil, fmt.Errorf("read the unit: %w (hint: -unit)", err)
		}
		j.RequiresDisk = requiresMounts.Match(unit)
	}
	subject, err := j.subject()
	if err != nil {
		return nil, err
	}
	c = &campaign{job: j, dir: filepath.Join(o.out, subject), parallel: o.parallel, progress: progress}
	earlier, err := jsonl.Read[result](c.record())
	c.results = map[string]result{}
	for _, r := range earlier {
		c.results[r.Cell] = r
	}
	return c, errors.Join(err, os.MkdirAll(c.dir, 0o755))
}

// subject names what is under test, so that a run resumes only the record of the same binaries.
func (j job) subject() (string, error) {
	sum := sha256.New()
	fmt.Fprintln(sum, j.RequiresDisk)
	if j.Tuning != defaultTuning {
		fmt.Fprintln(sum, j.Tuning)
	}
	for _, path := range []string{j.Programs.Tanist(), j.Programs.Tanistctl(), filepath.Join(j.PGBin, "postgres")} {
		program, err := os.ReadFile(path)
		if err != nil {
			return "", fmt.Errorf("identify the binaries: %w", err)
		}
		sum.Write(program)
	}
	name := "tanist"
	if j.Patroni {
		name = "patroni"
	}
	return fmt.Sprintf("%s-%x", name, sum.Sum(nil)[:5]), nil
}

func (c *campaign) record() string { return filepath.Join(c.dir, "record.jsonl") }

func (c *campaign) playAll(ctx context.Context, cells []cell) error {
	fmt.Fprintf(c.progress, "%d cells to run; the record and the logs are in %s\n", len(cells), c.dir)
	queue := make(chan cell, len(cells))
	for _, next := range cells {
		queue <- next
	}
	close(queue)
	var wg sync.WaitGroup
	errs := make([]error, c.parallel)
	for i := range errs {
		wg.Go(func() {
			for next := range queue {
				if errs[i] = c.playOne(ctx, next); errs[i] != nil {
					return
				}
			}
		})
	}
	wg.Wait()
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return errors.Join(errs...)
}

func (c *campaign) playOne(ctx context.Context, next cell) error {
	j := c.job
	j.Cell, j.Logs = next.name(), filepath.Join(c.dir, next.name())
	if err := os.RemoveAll(j.Logs); err != nil {
		return err
	}
	began := time.Now()
	r := j.runIsolated(ctx, c.progress)
	if ctx.Err() != nil { // an interrupted cell has no result
		return context.Cause(ctx)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.results[r.Cell] = r
	fmt.Fprintf(c.progress, "%s (%.0f s): %s\n", r.Cell, time.Since(began).Seconds(), r.summary())
	return jsonl.Append(c.record(), r)
}
