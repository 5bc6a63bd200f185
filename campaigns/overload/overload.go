//go:build linux

// Package overload checks that the guard alone stops an overloaded server before its authority
// ends, with the budget of ttl 3.
//
//	make bench-overload
//	go run ./campaigns overload [-runs 30] [-only unit,no-priority] [-control DIR] [-capability]
//
// The guard is armed once, and no agent helps it. All backends keep committing, beside 27 to 63
// busy loops. Each run prints two bounds of its margin, which is the time from the last
// acknowledgement to the end of the authority. There are three series:
//
//	unit         this checkout's guard, with the limits of systemd/tanist.service
//	no-priority  the same without real-time priority
//	control      the guard and the budget of release 0.3.0, which has no priority
//
// It needs root to set the limits, and runs each series as the user postgres. The exit code is 1 if
// a run of the first series may be late, or if the control never is: the load then proves nothing.
package overload

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/internal/testing/harness"
	"github.com/tanist-ha/tanist/internal/testing/harness/cli"
)

// seriesVariable holds the series that a child of this program carries out, as JSON.
const seriesVariable = "OVERLOAD_SERIES"

// series is a number of runs with the same guard.
type series struct {
	Name             string
	Program, PGBin   string
	Runs, Backends   int
	TTL              time.Duration
	Fast, Quit, Kill time.Duration // from the begin of the authority
	HasPriority      bool
}

// Run runs the campaign with the given command-line arguments.
func Run(ctx context.Context, args []string, out, errOut io.Writer) error {
	var s series
	if raw := os.Getenv(seriesVariable); raw != "" {
		if err := json.Unmarshal([]byte(raw), &s); err != nil {
			return fmt.Errorf("read %s: %w", seriesVariable, err)
		}
		return s.run(ctx, out)
	}
	flags := cli.NewFlagSet("overload", errOut)
	flags.IntVar(&s.Runs, "runs", 30, "runs of each series")
	flags.IntVar(&s.Backends, "backends", 500, "busy backends")
	flags.DurationVar(&s.TTL, "ttl", harness.ShortTTL, "the length of the authority; the control needs the default")
	only := flags.String("only", "unit,no-priority,control", "comma separated names of the series")
	control := flags.String("control", filepath.Join("bin", "release", "858ce62f"), "folder with release 0.3.0")
	unit := flags.String("unit", filepath.Join("systemd", "tanist.service"), "the unit whose limits apply")
	capability := flags.Bool("capability", false,
		"give CAP_SYS_NICE instead of the unit's limits, on a machine where root may not raise limits")
	harness.PGBinVar(flags, &s.PGBin)
	if err := cli.Parse(flags, args); err != nil {
		return err
	}
	env, err := harness.Prepare(ctx, s.PGBin)
	if err != nil {
		return err
	}
	defer env.Close()
	s.PGBin = env.PGBin
	var failures []error
	for s.Name = range strings.SplitSeq(*only, ",") {
		if err := s.choose(env, *control); err != nil {
			return err
		}
		failures = append(failures, s.judge(s.runAsPostgres(ctx, *unit, *capability, out, errOut)))
	}
	return errors.Join(failures...)
}

// choose sets the guard and the budget that the series' name stands for.
func (s *series) choose(env *harness.Env, control string) error {
	var begin time.Time
	b := ha.NewBudget(ha.Authority{Sent: begin, TTL: s.TTL}, time.Second)
	s.Fast, s.Quit, s.Kill = b.Fast.Sub(begin), b.Quit.Sub(begin), b.Kill.Sub(begin)
	s.Program, s.HasPriority = filepath.Join(env.Programs.Dir, "tanist"), s.Name == "unit"
	if slices.Contains([]string{"unit", "no-priority"}, s.Name) {
		return nil
	}
	if s.Name != "control" || s.TTL != harness.ShortTTL {
		return fmt.Errorf("there is no series %q with a ttl of %v", s.Name, s.TTL)
	}
	release, err := env.Release(control)
	s.Program = filepath.Join(release.Dir, "tanist")
	s.Fast, s.Quit, s.Kill = 2570*time.Millisecond, 2770*time.Millisecond, 2870*time.Millisecond
	return err
}

// judge says whether the outcome of a series fails the campaign.
func (s *series) judge(wasLate bool, err error) error {
	switch {
	case err != nil:
		return fmt.Errorf("%s: %w", s.Name, err)
	case s.Name == "unit" && wasLate:
		return errors.New("a commit was acknowledged after the end of the authority")
	case s.Name == "control" && !wasLate:
		return errors.New("the control was never late, so the load proves nothing (hint: raise -backends)")
	}
	return nil
}
