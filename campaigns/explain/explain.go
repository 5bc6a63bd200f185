//go:build linux

// Package explain injects faults into a cluster of real processes, and queries the remaining
// members and the store for the cause.
//
//	make explain
//	go run ./campaigns explain [-faults leader-host-lost,switchover] [-json results.jsonl] [-keep]
//
// The table internal/testing/causes/faults.md lists the faults, and the causes that `tanistctl
// events` and `tanistctl explain` must name. The exit code is 0 if all causes were named. With
// -json, faults whose cause was named in an earlier run are skipped, so an interrupted run resumes.
package explain

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/causes"
	"github.com/tanist-ha/tanist/internal/testing/harness"
	"github.com/tanist-ha/tanist/internal/testing/harness/cli"
	"github.com/tanist-ha/tanist/internal/testing/harness/jsonl"
)

// result is the outcome of one fault.
type result struct {
	Fault   string
	Took    float64 // seconds
	Events  string  `json:",omitempty"`
	Explain string  `json:",omitempty"`
	Wrong   string  `json:",omitempty"` // empty if the cause was named
}

// Run runs the campaign with the given command-line arguments.
func Run(ctx context.Context, args []string, out, errOut io.Writer) error {
	flags := cli.NewFlagSet("explain", errOut)
	names := flags.String("faults", "", "comma separated names of the faults to play (default: all)")
	file := flags.String("json", "",
		"file of the results, one JSON object per line; faults that succeeded there are not played again")
	keep := flags.Bool("keep", false, "leave the cluster's folder behind")
	var pgBin string
	harness.PGBinVar(flags, &pgBin)
	if err := cli.Parse(flags, args); err != nil {
		return err
	}
	faults, err := selectFaults(*names)
	if err != nil {
		return err
	}
	if os.Getuid() != 0 {
		return errors.New("hosts are cut off and frozen here, which needs root")
	}
	earlier, err := jsonl.Read[result](*file)
	if err != nil {
		return err
	}
	pending := slices.DeleteFunc(slices.Clone(faults), func(f causes.Fault) bool {
		return slices.ContainsFunc(earlier, func(r result) bool { return r.Fault == f.Name && r.Wrong == "" })
	})
	wrong := 0
	if len(pending) > 0 {
		if wrong, err = playAll(ctx, pending, pgBin, *keep, *file, out); err != nil {
			return err
		}
	}
	fmt.Fprintf(out, "The cause was named for %d of %d faults.\n", len(faults)-wrong, len(faults))
	if wrong > 0 {
		return errors.New("not every cause was named")
	}
	return nil
}

func selectFaults(names string) (chosen []causes.Fault, err error) {
	if names == "" {
		return causes.Faults(), nil
	}
	for name := range strings.SplitSeq(names, ",") {
		f, err := causes.Find(name)
		if err != nil {
			return nil, fmt.Errorf("%w (hint: internal/testing/causes/faults.md has them all)", err)
		}
		chosen = append(chosen, f)
	}
	return chosen, nil
}

// playAll injects the faults one by one, and counts those whose cause was not named.
func playAll(
	ctx context.Context, faults []causes.Fault, pgBin string, keep bool, file string, out io.Writer,
) (wrong int, err error) {
	env, err := harness.Prepare(ctx, pgBin)
	if err != nil {
		return 0, err
	}
	defer env.Close()
	s, err := startScenario(ctx, env, keep)
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, s.Close()) }()
	for _, f := range faults {
		began := time.Now()
		explanation, why, err := s.play(ctx, f)
		if err != nil {
			return wrong, fmt.Errorf("%s: %w", f.Name, err)
		}
		took := time.Since(began).Round(100 * time.Millisecond)
		r := result{Fault: f.Name, Took: took.Seconds(), Events: explanation.Events, Explain: explanation.Explain}
		verdict := "named"
		if why != nil {
			r.Wrong, verdict = why.Error(), "WRONG"
			wrong++
		}
		fmt.Fprintf(out, "%-26s %5.1f s  %s\n    events:  %s\n    explain: %s\n",
			f.Name, r.Took, verdict, r.Events, r.Explain)
		if why != nil {
			fmt.Fprintf(out, "    %v\n", why)
		}
		if err := jsonl.Append(file, r); err != nil {
			return wrong, err
		}
	}
	return wrong, nil
}
