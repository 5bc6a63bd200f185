//go:build linux

// Package figures measures the comparisons of docs/benchmarks.md in one run, and prints them as
// Markdown.
//
//	go run ./bench figures -patroni DIR [-rounds 20] [-slow-rounds 5] [-window 2m] [-only REGEXP]
//
// The run consists of parts, each of which is a run of the benchmark failover or dcs. Parts that
// measure tenths of a second come first, one after the other. Parts that mostly wait then run side
// by side. The machine should do nothing else.
//
// The folder of the run has the raw results and the report of each part, and the tables as
// tables.md. A part whose results are there is not run again. The folder's default name comes from
// the checksum of the agent, so results of different programs are never mixed.
//
// The exit code is 1 if a part failed, which includes a missed safety goal. The other parts still
// run, and the tables say what was not measured.
package figures

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/harness"
	"github.com/tanist-ha/tanist/internal/testing/harness/cli"
)

// options of the command line.
type options struct {
	patroni, pgBin, dir string
	rounds, slowRounds  int
	window              time.Duration
	only                *regexp.Regexp
}

func parseOptions(args []string, errOut io.Writer) (o options, err error) {
	flags := cli.NewFlagSet("figures", errOut)
	flags.StringVar(&o.patroni, "patroni", "", "folder with Patroni's package (required)")
	harness.PGBinVar(flags, &o.pgBin)
	flags.StringVar(&o.dir, "dir", "", "folder of the results (default: out/figures/CHECKSUM of the agent)")
	flags.IntVar(&o.rounds, "rounds", 20, "rounds of each case that is compared with PostgreSQL alone")
	flags.IntVar(&o.slowRounds, "slow-rounds", 5, "rounds of the other cases")
	flags.DurationVar(&o.window, "window", 2*time.Minute, "how long memory, CPU time and traffic are watched")
	only := flags.String("only", "", "run only the parts whose names match this regular expression")
	if err := cli.Parse(flags, args); err != nil {
		return o, err
	}
	if o.patroni == "" {
		return o, errors.New("no Patroni is named (hint: make figures PATRONI=DIR; docs/benchmarks.md describes DIR)")
	}
	if o.rounds < 1 || o.slowRounds < 1 || o.window <= 0 {
		return o, errors.New("-rounds, -slow-rounds and -window must be above 0")
	}
	if o.only, err = regexp.Compile(*only); err != nil {
		return o, fmt.Errorf("-only: %w", err)
	}
	if names := o.plan().names(); !slices.ContainsFunc(names, o.only.MatchString) {
		return o, fmt.Errorf("-only %s matches no part (hint: they are %v)", o.only, names)
	}
	return o, nil
}

// Run runs the benchmark with the given command-line arguments.
func Run(ctx context.Context, args []string, out, errOut io.Writer) error {
	o, err := parseOptions(args, errOut)
	if err != nil {
		return cli.WithCode(2, err)
	}
	env, err := harness.Prepare(ctx, o.pgBin)
	if err != nil {
		return err
	}
	defer env.Close()
	// The parts need not build the programs again.
	if err := os.Setenv("TESTCLUSTER_PROGRAMS", env.Programs.Dir); err != nil {
		return err
	}
	heading, err := describeRun(ctx, env, o.patroni)
	if err != nil {
		return err
	}
	if o.dir == "" {
		program, err := os.ReadFile(env.Programs.Tanist())
		if err != nil {
			return err
		}
		sum := sha256.Sum256(program)
		o.dir = fmt.Sprintf("out/figures/%x", sum[:6])
	}
	if err := os.MkdirAll(o.dir, 0o755); err != nil {
		return err
	}
	fmt.Fprintln(errOut, "results:", o.dir)
	failed := (&runner{options: o, progress: log.New(errOut, "", log.Ltime)}).runAll(ctx)
	all, err := o.readResults()
	if err != nil {
		return errors.Join(failed, err)
	}
	text := heading + all.tables()
	fmt.Fprint(out, text)
	return errors.Join(failed, os.WriteFile(filepath.Join(o.dir, "tables.md"), []byte(text), 0o644))
}

// describeRun names the versions and the machine. It also finds a Patroni that cannot run, before
// any time is spent.
func describeRun(ctx context.Context, env *harness.Env, patroniDir string) (string, error) {
	patroni, err := env.Patroni(patroniDir)
	if err != nil {
		return "", err
	}
	var lines strings.Builder
	fmt.Fprintf(&lines, "%s, %d cores\n", time.Now().Format(time.DateOnly), runtime.NumCPU())
	for _, program := range []string{
		env.Programs.Tanist(), patroni.Tanist(), filepath.Join(env.PGBin, "postgres"), "etcd",
	} {
		version, err := exec.CommandContext(ctx, program, "--version").Output()
		if err != nil {
			return "", fmt.Errorf("run %s --version: %w", program, err)
		}
		first, _, _ := strings.Cut(string(version), "\n")
		fmt.Fprintln(&lines, strings.Replace(first, "__main__.py", "Patroni", 1)) // if it runs as a module
	}
	return lines.String(), nil
}
