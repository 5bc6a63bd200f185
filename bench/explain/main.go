//go:build linux

// Command explain plays faults on a cluster of real processes, and asks the members that are left,
// and the store, for the cause.
//
//	make explain
//	go run ./bench/explain [-faults leader-host-lost,switchover] [-json results.jsonl] [-keep]
//
// The faults, and the causes that `tanistctl events` and `tanistctl explain` have to name, are the
// table internal/testing/causes/faults.md. The exit code is 0 if all of them were named. With
// -json, faults whose cause was named before are not played again: so a run that was interrupted is
// resumed.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/causes"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	defer stop()
	if err := run(ctx, os.Args[1:], os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, "explain:", err)
		os.Exit(1)
	}
}

// result is what came of one fault.
type result struct {
	Fault   string
	Took    float64 // seconds
	Events  string  `json:",omitempty"`
	Explain string  `json:",omitempty"`
	Wrong   string  `json:",omitempty"` // "": the cause was named
}

func run(ctx context.Context, args []string, out io.Writer) error {
	flags := flag.NewFlagSet("explain", flag.ExitOnError)
	names := flags.String("faults", "", "comma separated names of the faults to play (default: all)")
	file := flags.String("json", "", "file of the results, one JSON object per line; faults that succeeded there are not played again")
	keep := flags.Bool("keep", false, "leave the cluster's folder behind")
	pgBin := flags.String("pg-bin", "", "folder of PostgreSQL's programs (default: version 15, else the newest)")
	_ = flags.Parse(args) // it exits on errors
	faults, err := choose(*names)
	if err != nil {
		return err
	}
	if os.Getuid() != 0 {
		return errors.New("hosts are cut off and frozen here, which needs root")
	}
	named, err := earlier(*file)
	if err != nil {
		return err
	}
	played := slices.DeleteFunc(slices.Clone(faults), func(f causes.Fault) bool { return slices.Contains(named, f.Name) })
	wrong := 0
	if len(played) > 0 {
		if wrong, err = playAll(ctx, played, *pgBin, *keep, *file, out); err != nil {
			return err
		}
	}
	fmt.Fprintf(out, "The cause was named for %d of %d faults.\n", len(faults)-wrong, len(faults))
	if wrong > 0 {
		return errors.New("not every cause was named")
	}
	return nil
}

func choose(names string) (chosen []causes.Fault, err error) {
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

// earlier lists the faults whose cause a file of results has.
func earlier(file string) (named []string, err error) {
	f, err := os.Open(file)
	if errors.Is(err, os.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	defer f.Close()
	for lines := json.NewDecoder(f); ; {
		var r result
		if err := lines.Decode(&r); errors.Is(err, io.EOF) {
			return named, nil
		} else if err != nil {
			return nil, fmt.Errorf("read %s: %w", file, err)
		}
		if r.Wrong == "" {
			named = append(named, r.Fault)
		}
	}
}

func playAll(ctx context.Context, faults []causes.Fault, pgBin string, keep bool, file string, out io.Writer) (wrong int, err error) {
	s, err := build(ctx, pgBin, keep)
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, s.close()) }()
	for _, f := range faults {
		began := time.Now()
		told, why, err := s.play(ctx, f)
		if err != nil {
			return wrong, fmt.Errorf("%s: %w", f.Name, err)
		}
		r := result{Fault: f.Name, Took: time.Since(began).Round(100 * time.Millisecond).Seconds(), Events: told.Events, Explain: told.Explain}
		verdict := "named"
		if why != nil {
			r.Wrong, verdict = why.Error(), "WRONG"
			wrong++
		}
		fmt.Fprintf(out, "%-26s %5.1f s  %s\n    events:  %s\n    explain: %s\n", f.Name, r.Took, verdict, r.Events, r.Explain)
		if why != nil {
			fmt.Fprintf(out, "    %v\n", why)
		}
		if err := note(file, r); err != nil {
			return wrong, err
		}
	}
	return wrong, nil
}

// note appends a result to the file, if there is one.
func note(file string, r result) error {
	if file == "" {
		return nil
	}
	f, err := os.OpenFile(file, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		return err
	}
	return errors.Join(json.NewEncoder(f).Encode(r), f.Close())
}
